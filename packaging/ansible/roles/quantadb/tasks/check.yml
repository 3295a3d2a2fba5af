---
- name: Refuse invalid variables
  ansible.builtin.fail:
    msg: "{{ quantadb_mistakes | join(' ') }} Nothing was changed."
  when: quantadb_mistakes | length > 0
  vars:
    quantadb_mistakes: >-
      {{ query('ansible.builtin.vars', *('' | quantadb_checked_names))
         | quantadb_mistakes(quantadb_hosts, quantadb_roles, [quantadb_voter | default(true)],
                             query('ansible.builtin.varnames', '^quantadb_'), ansible_inventory_sources, playbook_dir, role_path)
         + ([] if inventory_hostname in quantadb_machines
            else ['The play must have only machines of the group that quantadb_group names.']) }}
