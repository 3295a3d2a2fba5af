---
# Values that the role derives.  Lists of machines come from the inventory, so --limit does not change them.
quantadb_machines: "{{ groups[quantadb_group] | default([]) | sort }}"
quantadb_hosts: >-
  {%- set hosts = {} -%}
  {%- for name in quantadb_machines -%}
  {%- set _ = hosts.update({name: hostvars[name].quantadb_host | default(hostvars[name].ansible_host) | default(name)}) -%}
  {%- endfor -%}
  {{ hosts }}
quantadb_voters: >-
  {%- set voters = [] -%}
  {%- for name in quantadb_machines if hostvars[name].quantadb_voter | default(true) | bool -%}
  {%- set _ = voters.append(name) -%}
  {%- endfor -%}
  {{ voters }}

# All machines must agree on this: the machines, and the voters among them.
quantadb_layout: "{{ [quantadb_hosts, quantadb_voters] | to_json(sort_keys=true) | hash('sha1') }}"

# Unlike a default, this overrides the inventory, where the permission would still be after the loss of all machines.
quantadb_create_cluster: false

quantadb_checksums: >-
  {{ quantadb_settings['quantadb.require_checksums'] | default(true) | string | lower
     not in ['off', 'false', 'no', '0'] }}

quantadb_reserved_settings:
  - data_directory
  - hba_file
  - port
  - listen_addresses
  - shared_preload_libraries
  - quantadb.advertise_host
  - quantadb.cluster_name
  - quantadb.found
  - quantadb.http_port
  - quantadb.listen_addresses
  - quantadb.monitor_token_file
  - quantadb.node_name
  - quantadb.secret_file
  - quantadb.voters

# These follow from the survey.
quantadb_own: "{{ quantadb_survey[inventory_hostname] }}"
quantadb_findings: "{{ quantadb_survey.values() | list }}"
quantadb_cluster_ids: "{{ quantadb_findings | map(attribute='cluster_id') | select | unique | list }}"
quantadb_outdated: "{{ quantadb_findings | selectattr('outdated') | map(attribute='name') | list }}"
quantadb_silent: "{{ quantadb_machines | reject('in', quantadb_survey) | list }}"
quantadb_etc: /etc/postgresql/{{ quantadb_own.major }}/main
quantadb_package: postgresql-{{ quantadb_own.major }}-quantadb={{ quantadb_version }}
quantadb_member: member.sh {{ quantadb_own.major }} {{ quantadb_timeout | int }}

# The machines' addresses in the subnet of quantadb_address.  Only the lists of the others have that of a silent
# machine, which would claim the address on its return if they dropped it.
quantadb_peers: >-
  {{ (quantadb_findings | map(attribute='address') | select | list
      + (quantadb_findings | map(attribute='peers') | flatten if quantadb_silent else [])) | unique | sort }}

# All machines take the answer of the same one.  A script has a terminal, so its lines end with CRLF.
quantadb_primary: >-
  {{ hostvars[ansible_play_batch[0]].quantadb_state.stdout | default('')
     | regex_findall('primary: ([A-Za-z0-9_.-]+)') | join }}
