---
- name: Update the extensions
  quantadb_step:
    run: [turn, update, "{{ quantadb_version }}"]
  when: quantadb_update_extension | bool

- name: Create and change the users, databases and extensions
  quantadb_step:
    run: [objects, accounts]
    input: {users: "{{ quantadb_users }}", databases: "{{ quantadb_databases }}"}

- name: Wait for the first backup
  quantadb_step:
    run: [backup, await]
  when: quantadb_backup | length > 0
