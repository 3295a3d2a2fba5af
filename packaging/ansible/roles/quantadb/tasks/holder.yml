---
- name: Wait until the address has settled
  ansible.builtin.script:
    cmd: settle.sh {{ quantadb_address }} {{ quantadb_timeout | int }}
  when: quantadb_has_data
  changed_when: false
  register: quantadb_settled

# The holder can be a machine that --limit leaves out, and such a machine may have no Python.
- name: List the addresses of every machine
  ansible.builtin.raw: hostname -I
  delegate_to: "{{ item }}"
  loop: "{{ quantadb_survey | list }}"
  run_once: true  # noqa: run-once
  changed_when: false
  register: quantadb_addresses

# A machine that has just left the inventory keeps the address until its keepalived is stopped.
- name: Require exactly one holder of the address
  ansible.builtin.fail:
    msg: >-
      {% if quantadb_holders %}Several machines hold {{ quantadb_address }}: {{ quantadb_holders | join(', ') }}.
      Its subnet and the firewalls must pass VRRP (IP protocol 112) between them.{% else %}No machine
      holds {{ quantadb_address }}. See "journalctl -u keepalived".{% endif %}
  when: >-
    quantadb_holders | length > 1
    or (quantadb_holders + quantadb_silent == [] and 'elsewhere' not in quantadb_settled.stdout | default(''))
  run_once: true  # noqa: run-once
  vars:
    quantadb_holders: >-
      {{ quantadb_addresses.results | selectattr('stdout', 'search', quantadb_pattern) | map(attribute='item') | list }}
    quantadb_pattern: (?<![0-9.]){{ quantadb_address | regex_escape }}(?![0-9.])
