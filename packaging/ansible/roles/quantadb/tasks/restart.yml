---
# The cluster restarts all members that need it, so the machines after the first find nothing to do.
- name: Apply the pending settings of {{ quantadb_turn }}
  ansible.builtin.script:
    cmd: "{{ quantadb_member }} restart"
  when: inventory_hostname == quantadb_turn and 'restart is pending' in quantadb_state.stdout
  register: quantadb_result
  changed_when: "'changed: ' in quantadb_result.stdout"
