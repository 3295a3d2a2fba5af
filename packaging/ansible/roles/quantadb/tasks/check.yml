---
# The messages name no values, because some of them are secret.
- name: Refuse invalid variables
  ansible.builtin.fail:
    msg: "{{ quantadb_rules | dict2items | rejectattr('value') | map(attribute='key') | join(' ') }}"
  when: quantadb_rules.values() | reject | list | length > 0
  vars:
    quantadb_word: '[A-Za-z0-9_][A-Za-z0-9_.-]{0,62}\Z'
    quantadb_names: "{{ (quantadb_users + quantadb_databases) | map(attribute='name', default='') | map('string') | list }}"
    quantadb_rules:
      The play must have only machines of the group that quantadb_group names.: >-
        {{ inventory_hostname in quantadb_machines }}
      The cluster needs 3 to 9 voters; set quantadb_voter to false on further machines.: >-
        {{ 3 <= quantadb_voters | length <= 9 }}
      quantadb_cluster_name and the names of the machines must have 1 to 63 letters, digits, "_", "." or "-".: >-
        {{ (quantadb_machines + [quantadb_cluster_name | string]) | reject('match', quantadb_word) | list == [] }}
      Each machine needs a host name or IP address of its own in quantadb_host or ansible_host.: >-
        {{ quantadb_hosts.values() | select('match', '[A-Za-z0-9_.:-]+$') | unique | list | length
           == quantadb_machines | length }}
      quantadb_version must be the version of a package, such as 0.5.0.: >-
        {{ quantadb_version | string is match('[0-9]+[.][0-9]+[.][0-9][A-Za-z0-9.+~-]*$') }}
      quantadb_secret must be one line of at least 22 characters; "openssl rand -hex 32" prints one.: >-
        {{ quantadb_secret | string is match('.{22,}$') }}
      quantadb_repository needs quantadb_repository_key.: >-
        {{ quantadb_repository == '' or quantadb_repository_key != '' }}
      quantadb_settings must not have a parameter that the role sets; see vars/main.yml.: >-
        {{ quantadb_settings | map('lower') | select('in', quantadb_reserved_settings) | list == [] }}
      The keys of quantadb_backup must be variables of quantadb-backup.: >-
        {{ quantadb_backup | reject('match', '(QUANTADB|PGBACKREST)_[A-Z0-9_]+$') | list == [] }}
      quantadb_address must be an IPv4 address, without a prefix length.: >-
        {{ quantadb_address | string is match('([0-9]{1,3}([.][0-9]{1,3}){3})?$') }}
      Each user and database needs a name.: >-
        {{ '' not in quantadb_names }}
      Each user needs a password without a line break.: >-
        {{ quantadb_users | map(attribute='password', default='') | map('default', '', true) | map('string')
           | reject('regex', '^[^\r\n]+(?![\s\S])') | list == [] }}
