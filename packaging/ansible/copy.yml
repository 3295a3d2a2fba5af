---
- name: Restore a backup beside a QuantaDB cluster
  hosts: quantadb
  become: true
  gather_facts: false
  tasks:
    - name: Run the role
      ansible.builtin.import_role:
        name: quantadb
        tasks_from: copy
