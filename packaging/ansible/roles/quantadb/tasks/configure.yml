---
# No server gets a file before every machine has tried its own.
- name: Try the files
  quantadb_step:
    run: [trial, stage]
    input:
      secret: "{{ quantadb_secret | trim | string }}"
      # The container image derives the token in the same way.
      token: "{{ ('quantadb monitor ' ~ quantadb_secret | string | trim) | hash('sha256') }}"
      certificate: "{{ lookup('ansible.builtin.file', quantadb_tls_file) if quantadb_tls_file else '' }}"
      backup: "{{ lookup('ansible.builtin.template', 'backup.env.j2') if quantadb_backs_up else '' }}"
      hba: "{{ lookup('ansible.builtin.template', 'pg_hba.conf.j2') }}"
      ident: "{{ quantadb_inherited.ident | default('') }}"
      settings: "{{ lookup('ansible.builtin.template', 'quantadb.conf.j2') }}"
      formed: "{{ '' if quantadb_is_new else quantadb_formed }}"
      inherited: "{{ quantadb_inherited | to_json(sort_keys=true) | string if quantadb_inherited else '' }}"
      extensions: "{{ quantadb_databases | map('quantadb_extensions') | flatten if quantadb_has_data else [] }}"
      package: "{{ quantadb_package if quantadb_own.outdated else '' }}"
      minor: "{{ quantadb_postgresql_minor | string if quantadb_own.old_minor else '' }}"
      adopt: "{{ quantadb_own.found in ['data', 'handmade'] }}"
      new: "{{ quantadb_is_new and not quantadb_restore }}"
      replace: "{{ quantadb_replace_cluster }}"
  register: quantadb_trial

- name: Adopt the servers
  ansible.builtin.include_tasks: adopt.yml
  when: quantadb_adopted | length > 0

- name: Restore the backup
  quantadb_step:
    run: [backup, restore, "{{ quantadb_restore }}", "{{ quantadb_restore_from }}"]
  when: quantadb_restore != '' and quantadb_is_new and inventory_hostname == quantadb_founder

# The steps compare the servers with their files, and use no handlers, whose notifications an interrupted run loses.
- name: Write the settings on one standby
  quantadb_step:
    run: [member, first]
  when: not quantadb_adopted and [inventory_hostname] == quantadb_changing[:1]
  ignore_errors: true
  register: quantadb_outcome
  vars:
    quantadb_changing: >-
      {{ quantadb_standbys | select('in', ansible_play_batch) | map('extract', hostvars)
         | selectattr('quantadb_trial.facts.differs') | map(attribute='inventory_hostname') | list }}

- name: Undo a failure on that standby
  ansible.builtin.import_tasks: undo.yml

- name: Write the settings, and start or reload the server
  quantadb_step:
    run: [member, start]
  ignore_errors: true
  register: quantadb_outcome

- name: Undo a failure on any machine
  ansible.builtin.import_tasks: undo.yml
