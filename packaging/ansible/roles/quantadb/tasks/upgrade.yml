---
# All machines pass through this file together, and only one of them acts.
- name: Upgrade {{ quantadb_turn }}
  when: inventory_hostname == quantadb_turn
  block:
    # This precedes the installation, because a package of PostgreSQL restarts the server.
    - name: Check that the cluster can spare {{ quantadb_turn }}
      quantadb_step:
        run: [turn, spare, "{{ quantadb_version }}"]

    - name: Install the minor release on {{ quantadb_turn }}
      ansible.builtin.apt:
        name: ["postgresql-{{ quantadb_own.major }}", "postgresql-client-{{ quantadb_own.major }}"]
        state: latest  # noqa: package-latest
        only_upgrade: true
        policy_rc_d: 101
      when: quantadb_own.old_minor

    - name: Install the package on {{ quantadb_turn }}
      ansible.builtin.apt:
        name: "{{ quantadb_package }}"
      when: quantadb_own.outdated

    - name: Restart and wait for {{ quantadb_turn }}
      quantadb_step:
        run: [turn, load, "{{ quantadb_needs_checksums | bool }}"]
