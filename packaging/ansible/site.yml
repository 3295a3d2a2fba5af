---
- name: Run a QuantaDB cluster
  hosts: quantadb
  become: true
  gather_facts: false
  roles:
    - quantadb
