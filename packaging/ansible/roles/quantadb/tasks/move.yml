---
# All machines pass through this file together, and only one of them acts.
- name: Move {{ quantadb_turn }}
  when: inventory_hostname == quantadb_turn
  block:
    - name: Check that the cluster can spare {{ quantadb_turn }}
      quantadb_step:
        run: [turn, spare, "{{ quantadb_version }}"]
      when: quantadb_own.found == 'handmade'

    - name: Give the role's files and Debian's service to {{ quantadb_turn }}
      quantadb_step:
        run: [takeover, move, "{{ quantadb_cluster_name }}", "{{ quantadb_standbys | length }}"]
