---
# All machines pass through this file together, and only one of them acts.
- name: Upgrade {{ quantadb_turn }}
  when: inventory_hostname == quantadb_turn
  block:
    # This precedes the installation, because a package of PostgreSQL that it brings along restarts the server.
    - name: Check that the cluster can spare {{ quantadb_turn }}
      ansible.builtin.script:
        cmd: "{{ quantadb_member }} spare {{ quantadb_version }}"
      register: quantadb_result
      changed_when: "'changed: ' in quantadb_result.stdout"

    - name: Install the package on {{ quantadb_turn }}
      ansible.builtin.apt:
        name: "{{ quantadb_package }}"

    - name: Restart and wait for {{ quantadb_turn }}
      ansible.builtin.script:
        cmd: "{{ quantadb_member }} load"
      changed_when: true
