---
- name: End a QuantaDB cluster, and keep its servers
  hosts: quantadb
  become: true
  gather_facts: false
  tasks:
    - name: Run the role
      ansible.builtin.import_role:
        name: quantadb
        tasks_from: leave
