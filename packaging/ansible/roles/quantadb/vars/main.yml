---
# Unlike defaults, these override the inventory, where a permission would still be after the loss of all machines.
quantadb_create_cluster: false
quantadb_adopt: false
quantadb_restore: ""
quantadb_copy: ""
quantadb_leave: ""

# Values that the role derives.  Lists of machines come from the inventory, so --limit does not change them.
quantadb_machines: "{{ groups[quantadb_group] | default([]) | sort }}"
quantadb_hosts: >-
  {%- set hosts = {} -%}
  {%- for name in quantadb_machines -%}
  {%- set _ = hosts.update({name: hostvars[name].quantadb_host | default(hostvars[name].ansible_host) | default(name)}) -%}
  {%- endfor -%}
  {{ hosts }}
quantadb_roles: >-
  {%- set roles = {} -%}
  {%- for name in quantadb_machines -%}
  {%- set votes = hostvars[name].quantadb_voter | default(true) | string | lower in ['true', 'yes', 'on', '1'] -%}
  {%- set _ = roles.update({name: hostvars[name].quantadb_role | default('voter' if votes else 'replica')}) -%}
  {%- endfor -%}
  {{ roles }}
quantadb_voters: "{{ quantadb_roles | dictsort(true) | selectattr(1, 'in', ['voter', 'witness']) | map('first') | list }}"
quantadb_guests: "{{ quantadb_roles | dictsort(true) | selectattr(1, 'in', ['router', 'witness']) | map('first') | list }}"
quantadb_founder: "{{ quantadb_voters | reject('in', quantadb_guests) | first }}"
quantadb_has_data: "{{ inventory_hostname not in quantadb_guests }}"

# All machines must agree on this: the machines, and the voters among them.
quantadb_layout: "{{ [quantadb_hosts, quantadb_voters] | to_json(sort_keys=true) | hash('sha1') }}"

quantadb_formed: |
  # Written by Ansible.  Servers that have all lost their data must not form an empty cluster.
  quantadb.found = never

# These follow from the survey.
quantadb_own: "{{ quantadb_survey[inventory_hostname] }}"
quantadb_findings: "{{ quantadb_survey.values() | list }}"
quantadb_silent: "{{ quantadb_machines | reject('in', quantadb_survey) | list }}"
quantadb_members: "{{ quantadb_findings | selectattr('cluster_id') | list }}"
quantadb_adopted: "{{ quantadb_findings | selectattr('found', 'in', ['data', 'handmade', 'moving']) | selectattr('name', 'in', ansible_play_batch) | list }}"
quantadb_is_new: "{{ not quantadb_members and not quantadb_adopted }}"
quantadb_package: postgresql-{{ quantadb_own.major }}-quantadb={{ quantadb_version }}
quantadb_run:
  purpose: "{{ quantadb_purpose }}"
  cluster: "{{ quantadb_cluster_name | string }}"
  batch: "{{ ansible_play_batch }}"
  left_out: "{{ quantadb_machines | reject('in', ansible_play_batch) | list }}"
  silent: "{{ quantadb_silent }}"
  voters: "{{ quantadb_voters }}"
  guests: "{{ quantadb_guests }}"
  layout: "{{ quantadb_layout }}"
  create: "{{ quantadb_create_cluster | bool }}"
  adopt: "{{ quantadb_adopt | bool or 'moving' in quantadb_findings | map(attribute='found') }}"
  restore: "{{ quantadb_restore }}"
  copy: "{{ quantadb_copy }}"
  leave: "{{ quantadb_leave | string }}"

# The servers with data at the time of the survey, and their primary.
quantadb_servers: >-
  {{ quantadb_findings | selectattr('found', 'in', ['own', 'data', 'handmade', 'moving', 'left'])
     | rejectattr('name', 'in', quantadb_guests) | list }}
quantadb_standbys: "{{ quantadb_servers | selectattr('standby') | map(attribute='name') | list }}"
quantadb_origin: "{{ quantadb_servers | rejectattr('standby') | map(attribute='name') | first | default('') }}"

# The machines' addresses in the subnet of quantadb_address.  Only the lists of the others have that of a silent
# machine, which would claim the address on its return if they dropped it.
quantadb_peers: >-
  {{ (quantadb_findings | map(attribute='address') | select | list
      + (quantadb_findings | map(attribute='peers') | flatten if quantadb_silent else [])) | unique | sort }}

# What the server had before its adoption.  A later machine gets it from an adopted one.
quantadb_inherited: >-
  {{ {} if quantadb_inheritance.facts is not defined
     else quantadb_inheritance.facts if quantadb_testator == inventory_hostname
     else quantadb_inheritance.facts | quantadb_bequest }}
quantadb_testator: >-
  {{ inventory_hostname if quantadb_own.inherits or quantadb_own.found in ['data', 'handmade', 'moving']
     else (quantadb_servers | selectattr('inherits') | list
           + quantadb_servers | rejectattr('found', 'eq', 'own') | sort(attribute='standby') | list)
          | map(attribute='name') | first | default('') }}
quantadb_kept: "{{ quantadb_inherited if quantadb_keep_inherited | bool else {} }}"

quantadb_backs_up: "{{ quantadb_backup | length > 0 and quantadb_has_data }}"
quantadb_parameters: "{{ quantadb_settings | quantadb_parameters(quantadb_kept, quantadb_tls_file, quantadb_backup) }}"
quantadb_checksums: "{{ quantadb_parameters['quantadb.require_checksums'] | default('on') | lower not in ['off', 'false', 'no', '0'] }}"
quantadb_locales: "{{ quantadb_databases | quantadb_locales(quantadb_settings, quantadb_inherited) }}"

# All machines take the answer of the same one.
quantadb_primary: "{{ hostvars[ansible_play_batch[0]].quantadb_state.facts.primary }}"

quantadb_cluster_values: "{{ dict(quantadb_cluster_settings | zip(quantadb_cluster_settings.values() | map('quantadb_word'))) }}"
