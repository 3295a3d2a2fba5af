---
- name: Create the directory for secrets
  ansible.builtin.file:
    path: /etc/quantadb
    state: directory
    mode: "0755"

- name: Install the cluster's secret
  ansible.builtin.copy:
    content: "{{ quantadb_secret | string | trim }}\n"
    dest: /etc/quantadb/secret
    owner: postgres
    mode: "0600"
  diff: false
  no_log: true

# The container image derives the token in the same way.
- name: Install the monitor token
  ansible.builtin.copy:
    content: "{{ ('quantadb monitor ' ~ quantadb_secret | string | trim) | hash('sha256') }}\n"
    dest: /etc/quantadb/monitor_token
    owner: postgres
    mode: "0600"
  diff: false
  no_log: true

# One file is replaced at once, so a certificate never meets the key of another.
- name: Install the certificate and key for clients
  ansible.builtin.copy:
    src: "{{ quantadb_tls_file }}"
    dest: /etc/quantadb/server.pem
    owner: postgres
    mode: "0600"
    validate: >-
      sh -c 'key=$(openssl pkey -pubout -passin pass: -in "$0") && [ "$key" = "$(openssl x509 -noout -pubkey -in "$0")" ]
      || { echo "quantadb_tls_file needs a certificate and its key, without a passphrase" >&2; exit 1; }' %s
  diff: false
  when: quantadb_tls_file != ''

- name: Describe the store of the backups
  ansible.builtin.template:
    src: backup.env.j2
    dest: /etc/quantadb/backup.env
    owner: postgres
    mode: "0600"
  diff: false
  no_log: true
  when: quantadb_backup | length > 0

- name: Refuse to replace a cluster that has backups
  ansible.builtin.script:
    cmd: "{{ quantadb_member }} store {{ quantadb_replace_cluster | string | quote }}"
  when: quantadb_backup | length > 0 and quantadb_cluster_ids | length == 0
  changed_when: false

- name: Write pg_hba.conf
  ansible.builtin.template:
    src: pg_hba.conf.j2
    dest: "{{ quantadb_etc }}/pg_hba.conf"
    owner: postgres
    group: postgres
    mode: "0640"
    backup: true

- name: Forbid a second cluster
  ansible.builtin.import_tasks: formed.yml
  when: quantadb_cluster_ids | length > 0

# This comes last, because a server with these settings forms or joins the cluster at its next start.
- name: Write the settings
  ansible.builtin.template:
    src: quantadb.conf.j2
    dest: "{{ quantadb_etc }}/conf.d/quantadb-ansible.conf"
    owner: postgres
    group: postgres
    mode: "0640"
    validate: /usr/lib/postgresql/{{ quantadb_own.major }}/bin/postgres -C port -D /etc/quantadb --config-file=%s
