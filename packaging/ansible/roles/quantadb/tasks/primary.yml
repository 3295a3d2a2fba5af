---
- name: Update the extensions
  ansible.builtin.script:
    cmd: "{{ quantadb_member }} update {{ quantadb_version }}"
  when: quantadb_update_extension | bool
  register: quantadb_result
  changed_when: "'changed: ' in quantadb_result.stdout"

# The module "script" has no standard input, which is the only private way for the passwords.
- name: Create the users and databases
  ansible.builtin.shell:  # noqa: command-instead-of-shell
    cmd: "{{ lookup('ansible.builtin.file', 'accounts.sh') }}"
    executable: /bin/bash
    stdin: "{{ {'users': quantadb_users, 'databases': quantadb_databases} | to_json }}"
  no_log: true
  register: quantadb_accounts
  changed_when: "'changed: ' in quantadb_accounts.stdout | default('')"
  failed_when: false

- name: Report the error, which has no password
  ansible.builtin.fail:
    msg: "Could not create the users and databases: {{ quantadb_accounts.stderr | default('') }}"
  when: quantadb_accounts.rc | default(1) != 0

- name: Wait for the first backup
  ansible.builtin.script:
    cmd: "{{ quantadb_member }} backup"
  when: quantadb_backup | length > 0
  changed_when: false
