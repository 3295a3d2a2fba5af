---
- name: Install Python for Ansible's modules
  ansible.builtin.raw: apt-get -q update && DEBIAN_FRONTEND=noninteractive apt-get -qy install python3-apt
  when: not quantadb_own.python
  changed_when: true

- name: Install the key of the apt repository
  ansible.builtin.copy:
    src: "{{ quantadb_repository_key }}"
    dest: /etc/apt/keyrings/quantadb.gpg
    mode: "0644"
  when: quantadb_repository != ''

- name: Add the apt repository
  ansible.builtin.copy:
    content: |
      deb [signed-by=/etc/apt/keyrings/quantadb.gpg] {{ quantadb_repository }} {{ quantadb_own.release }} main
    dest: /etc/apt/sources.list.d/quantadb.list
    mode: "0644"
  when: quantadb_repository != ''

# Debian's would have no checksums, and the locale of whoever runs apt.
- name: Keep the packages from creating a server
  ansible.builtin.lineinfile:
    path: /etc/postgresql-common/createcluster.d/quantadb.conf
    line: create_main_cluster = false
    create: true
    mode: "0644"
  when: quantadb_own.cluster_id == ''

# A member gets another version only in its turn of the rolling upgrade.
- name: Install the packages
  ansible.builtin.apt:
    name: >-
      {{ ['curl', 'jq', 'openssl', 'ssl-cert'] + ([] if quantadb_own.cluster_id else [quantadb_package])
         + (['pgbackrest'] if quantadb_backup else []) + (['keepalived', 'iproute2', 'perl'] if quantadb_address else []) }}
    allow_downgrade: true
    update_cache: true
    cache_valid_time: "{{ 3600 if quantadb_own.cluster_id and not quantadb_own.outdated else 0 }}"

- name: Create the server
  ansible.builtin.script:
    cmd: >-
      {{ quantadb_member }} create {{ quantadb_cluster_name }} {{ quantadb_discard_data | string | quote }}
      {{ quantadb_initdb_options | map('quote') | join(' ') }}
      {{ '--data-checksums' if quantadb_checksums | bool else '' }}
  when: quantadb_own.cluster_id == ''
  register: quantadb_result
  changed_when: "'changed: ' in quantadb_result.stdout"

- name: Enable data checksums on an empty server that existed before
  ansible.builtin.script:
    cmd: "{{ quantadb_member }} checksums"
  when: quantadb_own.cluster_id == '' and quantadb_checksums | bool
  register: quantadb_result
  changed_when: "'changed: ' in quantadb_result.stdout"
