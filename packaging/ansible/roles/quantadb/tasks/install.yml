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
  when: quantadb_own.found == 'blank'

# A member gets another version only in its turn of the rolling upgrade.  A package can bring a new minor release of
# PostgreSQL along, which must not restart all servers at once.
- name: Install the packages
  ansible.builtin.apt:
    name: >-
      {{ ['curl', 'jq', 'openssl', 'ssl-cert'] + ([] if quantadb_own.cluster_id else [quantadb_package])
         + quantadb_packages + quantadb_kept.packages | default([]) + (['locales'] if quantadb_locales else [])
         + (['pgbackrest'] if quantadb_backs_up else [])
         + (['keepalived', 'iproute2', 'perl'] if quantadb_address and quantadb_has_data else []) }}
    allow_downgrade: true
    update_cache: true
    cache_valid_time: >-
      {{ 0 if quantadb_own.found != 'own' or quantadb_own.outdated or quantadb_own.old_minor or quantadb_own.lacks else 3600 }}
    policy_rc_d: "{{ omit if quantadb_own.found == 'blank' else 101 }}"

- name: Generate the locales
  quantadb_step:
    run: "{{ ['create', 'locales'] + quantadb_locales }}"
  when: quantadb_locales | length > 0

- name: Create the server
  quantadb_step:
    run: >-
      {{ ['create', 'server', quantadb_own.system if quantadb_own.discard else '', quantadb_port, quantadb_checksums | bool]
         + (['--wal-segsize=' ~ quantadb_inherited.segment_mb] if quantadb_inherited else []) + quantadb_initdb_options }}
  when: quantadb_own.found == 'blank'

# Until now, the machine that has the primary may have lacked jq, or a server.
- name: Check the users and databases against the new cluster
  quantadb_step:
    run: [objects, check]
    input: {users: "{{ quantadb_users }}", databases: "{{ quantadb_databases }}"}
  when: >-
    inventory_hostname == quantadb_origin and quantadb_own.found in ['data', 'handmade']
    or inventory_hostname == quantadb_founder and quantadb_is_new and not quantadb_restore and not quantadb_own.layout
