"""Finds the mistakes in the role's variables.

An argument specification would convert a value to the declared type, which is the mistake to be found here, and its
messages quote values.  These messages do not, because some values are secret.
"""
import difflib
import glob
import ipaddress
import os
import re

import yaml

WORD = r'[A-Za-z0-9_][A-Za-z0-9_.-]{0,62}'
TIME = r'\d{4}-\d\d-\d\d[T ]\d{1,2}(:\d\d(:\d\d([.,]\d+)?)?)? *(Z|UTC|[+-]\d\d(:?\d\d)?)'
BOOLEAN = r'(?i)true|false|yes|no|on|off|1|0'

# The role sets these parameters, from the given variable if there is one.
RESERVED = {
    'port': 'quantadb_port', 'shared_preload_libraries': 'quantadb_libraries',
    'quantadb.advertise_host': 'quantadb_host', 'quantadb.cluster_name': 'quantadb_cluster_name',
    'quantadb.voters': 'quantadb_role',
    **dict.fromkeys(('data_directory', 'hba_file', 'listen_addresses', 'quantadb.found', 'quantadb.http_port',
                     'quantadb.listen_addresses', 'quantadb.monitor_token_file', 'quantadb.node_name',
                     'quantadb.secret_file')),
}


def is_text(value):
    return isinstance(value, str) or type(value).__name__ in ('AnsibleVaultEncryptedUnicode', 'EncryptedString')


def is_integer(value):
    return isinstance(value, int) and not isinstance(value, bool)


# A check takes a value and its place, and yields messages.

def text(pattern=r'[^\r\n\0]+', meaning='one line of text', numbers=False, optional=False):
    def check(value, place):
        if not is_text(value) and not (numbers and is_integer(value)):
            kind = 'empty' if value is None else 'not text in YAML'
            yield f'{place} must be {meaning}, but is {kind}. Write the value in quotes.'
        elif not re.fullmatch(pattern, str(value)) and not (optional and value == ''):
            yield f'{place} must be {meaning}.'
    return check


def flag(value, place):
    if not re.fullmatch(BOOLEAN, str(value)):
        yield f'{place} must be true or false.'


def boolean(value, place):
    if not isinstance(value, bool):
        yield f'{place} must be true or false, without quotes.'


def scalar(value, place):
    if not isinstance(value, (int, float)):
        yield from text(r'[^\r\n\0]*', 'a number, a Boolean or one line of text')(value, place)


def name(value, place):
    yield from text(r'[^\0]+', 'a name', numbers=True)(value, place)
    if len(str(value).encode()) > 63:
        yield f'{place} is longer than 63 bytes.'


def network(value, place):
    try:
        if '/' in str(value) or ' ' not in str(value) and re.fullmatch(r'[\d.]+|.*:.*', str(value)):
            ipaddress.ip_network(str(value), strict=False)
            if '/' not in str(value):
                raise ValueError
    except ValueError:
        yield f'{place} must be a network with its prefix length, such as 10.0.0.0/24.'
    else:
        yield from text()(value, place)


def list_of(check_item, unique=None):
    def check(value, place):
        if not isinstance(value, (list, tuple)):
            yield f'{place} must be a list, such as [a, b].'
            return
        for i, item in enumerate(value):
            yield from check_item(item, f'{place}[{i}]')
        keys = [str(item[unique]) for item in value if isinstance(item, dict) and unique in item]
        yield from (f'{place} has "{key}" twice.' for key in sorted(set(keys)) if keys.count(key) > 1)
    return check


def suggestion(key, known):
    similar = difflib.get_close_matches(str(key), known, 1, 0.8)
    return f' Did you mean {similar[0]}?' if similar else ''


def record(fields, required=()):
    def check(value, place):
        if not isinstance(value, dict):
            yield f'{place} must be a mapping.'
            return
        yield from (f'{place} needs the key {key}.' for key in required if key not in value)
        for key in value:
            if key in fields:
                yield from fields[key](value[key], f'{place}.{key}')
            elif re.fullmatch(r'\w+', str(key)):
                yield f'{place} has the unknown key {key}.' + (
                    suggestion(key, fields) or f' The keys are {", ".join(fields)}.')
            else:
                # Without a space after its colon, a key includes the value.
                yield f'{place} has an unknown key. Write a space after each colon.'
    return check


def mapping(check_entry):
    def check(value, place):
        if not isinstance(value, dict):
            yield f'{place} must be a mapping.'
            return
        for key in value:
            if re.fullmatch(r'[A-Za-z_][\w$.]*', str(key)):
                yield from check_entry(key, value[key], f'{place}.{key}')
            else:
                yield f'{place} has an invalid key. Write each entry as "name: value".'
        if len({str(key).lower() for key in value}) < len(value):
            yield f'{place} has keys that differ only in case.'
    return check


DURATION = text(r'[\d.]+ *(us|ms|s|min|h|d)?', 'a time, such as 500ms', numbers=True)
CLUSTER_SETTINGS = {
    **dict.fromkeys(('failover_timeout', 'lease_duration', 'open_timeout', 'min_failover_interval'), DURATION),
    'auto_failover': flag,
    'durability': text('quorum|async', 'quorum or async'),
    'max_lag_on_failover': text(r'[\d.]+ *(B|kB|MB|GB|TB)?', 'a size, such as 1MB', numbers=True),
    'webhooks': text(r'https?://\S+( +https?://\S+){0,3}', 'up to four URLs, separated by spaces', optional=True),
    'webhook_secret': text(optional=True),
}


def parameter(key, value, place):
    key = key.lower()
    if key in RESERVED:
        yield f'quantadb_settings must not have {key}, which the role sets' + (
            f' from {RESERVED[key]}.' if RESERVED[key] else '.')
    elif key.rpartition('quantadb.')[2] in CLUSTER_SETTINGS:
        yield (f'quantadb_settings must not have {key}. '
               f'Put {key.rpartition(".")[2]} into quantadb_cluster_settings.')
    else:
        yield from scalar(value, place)


BACKUP_VARIABLES = ['QUANTADB_' + key for key in (
    'ARCHIVE_TIMEOUT BACKUP_CHECK BACKUP_FULL_DAYS BACKUP_INTERVAL BACKUP_KEYS BACKUP_PATH BACKUP_REPO BACKUP_STANDBY '
    'BACKUP_TIME CLUSTER_NAME RESTORE_FROM RESTORE_SUBSCRIPTIONS RESTORE_TIME VERIFY_INTERVAL VERIFY_PATH '
    'VERIFY_RESERVE_MB').split()]


def backup_variable(key, value, place):
    if key not in BACKUP_VARIABLES and not re.fullmatch('PGBACKREST_[A-Z0-9_]+', key):
        yield f'{place} is not a variable of quantadb-backup.' + suggestion(key, BACKUP_VARIABLES)
    elif re.search('_(PASS|PASSPHRASE|KEY|SECRET|TOKEN|TIME)$', key):
        yield from text(optional=True)(value, place)
    else:
        yield from scalar(value, place)


def extension(value, place):
    fields = {'name': name, 'schema': name, 'version': text()}
    yield from (record(fields, ['name']) if isinstance(value, dict) else name)(value, place)


LIMIT = text(r'-1|\d+', 'a number, or -1', numbers=True)
LOCALE = text(r'[\w.@=;-]+', 'the name of a locale')
USER = record({
    'name': name, 'password': text(meaning='a password without a line break'),
    **dict.fromkeys(('login', 'superuser', 'createdb', 'createrole', 'replication', 'bypassrls', 'inherit'), boolean),
    'connection_limit': LIMIT, 'valid_until': text(TIME + '|infinity', 'a time with its offset, or infinity'),
    'member_of': list_of(name),
}, ['name'])
DATABASE = record({
    'name': name, 'owner': name, 'encoding': text(r'[\w-]+', 'the name of an encoding'),
    **dict.fromkeys(('locale', 'lc_collate', 'lc_ctype', 'icu_locale'), LOCALE),
    'template': name, 'connection_limit': LIMIT, 'extensions': list_of(extension),
}, ['name'])
MOMENT = 'a time with its offset from UTC, such as 2026-03-01T12:00:00+00'

VARIABLES = {
    'quantadb_cluster_name': text(WORD, '1 to 63 letters, digits, "_", "." or "-"', numbers=True),
    'quantadb_version': text(r'\d+\.\d+\.\d[A-Za-z0-9.+~-]*', 'the version of a package, such as 0.6.0'),
    'quantadb_secret': text('.{22,}\n?', 'one line of at least 22 characters, as from "openssl rand -hex 32"'),
    'quantadb_repository': text(optional=True),
    'quantadb_repository_key': text(optional=True),
    'quantadb_postgresql': text(r'\d\d', 'a major version, such as 17', numbers=True, optional=True),
    'quantadb_postgresql_minor': text(r'\d\d\.\d+', 'a minor release, such as "17.10"', optional=True),
    'quantadb_port': text(r'[1-9]\d{3,4}', 'a port number', numbers=True),
    'quantadb_packages': list_of(text(r'[a-z0-9][a-z0-9+.-]+', 'the name of a package')),
    'quantadb_initdb_options': list_of(text(numbers=True)),
    'quantadb_settings': mapping(parameter),
    'quantadb_cluster_settings': record(CLUSTER_SETTINGS),
    'quantadb_libraries': list_of(text(r"[^,'\r\n]+", 'the name of one library')),
    'quantadb_tls_file': text(optional=True),
    'quantadb_client_networks': list_of(network),
    'quantadb_hba_rules': list_of(text(r'[^\0]*')),
    'quantadb_users': list_of(USER, 'name'),
    'quantadb_databases': list_of(DATABASE, 'name'),
    'quantadb_backup': mapping(backup_variable),
    'quantadb_address': text(r'(25[0-5]|2[0-4]\d|1?\d?\d)(\.(25[0-5]|2[0-4]\d|1?\d?\d)){3}',
                             'an IPv4 address, without a prefix length', optional=True),
    'quantadb_address_parameters': record(dict.fromkeys(
        'ADDRESS INTERFACE PEERS PRIORITY VRRP_ID ROUTER_PORT HTTP_PORT HEARTBEAT FAILED_CHECKS'.split(), scalar)),
    'quantadb_timeout': text(r'[1-9]\d*', 'a number of seconds', numbers=True),
    'quantadb_restore': text(TIME + '|latest', f'latest, or {MOMENT}', optional=True),
    'quantadb_restore_from': text(f'{WORD}(/[0-9a-f-]{{36}})?', 'NAME or NAME/CLUSTER_ID', optional=True),
    'quantadb_copy': text(TIME + '|latest|absent', f'latest, absent, or {MOMENT}', optional=True),
    'quantadb_leave_to': text('postgresql|patroni', 'postgresql or patroni'),
    **dict.fromkeys(('quantadb_update_extension', 'quantadb_keep_inherited', 'quantadb_adopt',
                     'quantadb_create_cluster'), flag),
}


def check_machines(hosts, roles, voter_flags):
    for machine in hosts:
        yield from text(WORD, '1 to 63 letters, digits, "_", "." or "-"')(machine, f'The name {machine}')
        yield from text(r'[\w.:-]+', 'a host name or IP address')(hosts[machine], f'quantadb_host of {machine}')
        yield from text('voter|replica|witness|router', 'voter, replica, witness or router')(
            roles[machine], f'quantadb_role of {machine}')
    for value in voter_flags:
        yield from flag(value, 'quantadb_voter')
    if len({str(host) for host in hosts.values()}) < len(hosts):
        yield 'Each machine needs a host name or IP address of its own in quantadb_host or ansible_host.'
    voters, witnesses = (list(roles.values()).count(role) for role in ('voter', 'witness'))
    if not 3 <= voters + witnesses <= 9 or witnesses >= voters:
        yield 'The cluster needs 3 to 9 voters, most of them with data; set quantadb_role on further machines.'


def check_together(values):
    if values['quantadb_repository'] and not values['quantadb_repository_key']:
        yield 'quantadb_repository needs quantadb_repository_key.'
    if (values['quantadb_backup'] or values['quantadb_restore'] or values['quantadb_copy']) and (
            'QUANTADB_BACKUP_PATH' not in values['quantadb_backup']):
        yield 'quantadb_backup needs QUANTADB_BACKUP_PATH.'
    beginnings = [key for key in ('quantadb_create_cluster', 'quantadb_adopt', 'quantadb_restore')
                  if not re.fullmatch('(?i)|false|no|off|0', str(values[key]))]
    if len(beginnings) > 1:
        yield f'Choose one of {" and ".join(beginnings)}.'


# ---- the files, which show what was typed ----

def read_files(patterns):
    texts = {}
    for pattern in patterns:
        for path in filter(os.path.isfile, glob.glob(pattern, recursive=True)):
            if os.access(path, os.R_OK):
                with open(path, encoding='utf-8', errors='replace') as file:
                    texts[os.path.abspath(path)] = file.read()
    return texts


def read_inventory(sources, playbook_dir):
    directories = [glob.escape(source if os.path.isdir(source) else os.path.dirname(source))
                   for source in list(sources) + [playbook_dir]]
    return read_files([glob.escape(source) for source in sources] + [
        f'{directory}/{pattern}' for directory in directories
        for pattern in ('*.yml', '*.yaml', 'group_vars/**', 'host_vars/**')])


def converted_numbers(node, key='', ours=False):
    """Yields the lines with a value such as 0123 or 22:30, of which YAML makes another number."""
    if isinstance(node, yaml.MappingNode):
        for inner, value in node.value:
            inner = str(inner.value)
            yield from converted_numbers(value, inner, ours or inner in VARIABLES)
    elif isinstance(node, yaml.SequenceNode):
        for item in node.value:
            yield from converted_numbers(item, key, ours)
    elif ours and node.tag.endswith(':int') and re.match(r'[+-]?0\d|.*:', node.value) and not (
            key.endswith(('_mode', '_permissions'))):
        yield node.start_mark.line + 1


def check_files(texts):
    for path, content in texts.items():
        try:
            root = yaml.compose(content, yaml.SafeLoader)
        except yaml.YAMLError:
            continue  # An inventory can have another format.
        for line in converted_numbers(root) if root else []:
            yield f'{path}, line {line}: YAML turns this value into another number. Write it in quotes.'


def check_names(names, texts, role_path):
    """A variable that neither the role nor an expression of the user reads is a mistake."""
    role = read_files([f'{glob.escape(role_path)}/{part}/*.yml' for part in ('defaults', 'vars', 'tasks')])
    expressions = re.findall(r'\{[{%].*?[}%]\}', '\n'.join(texts.values()), re.S)
    used = set(re.findall(r'\w+', ' '.join(list(role.values()) + expressions)))
    for unknown in sorted(set(names) - used):
        yield f'{unknown} is not a variable of the role.' + suggestion(unknown, VARIABLES)


def mistakes(values, hosts, roles, voter_flags, names, sources, playbook_dir, role_path):
    values = dict(zip(VARIABLES, values))
    texts = read_inventory(sources, playbook_dir)
    found = [message for key, check in VARIABLES.items() for message in check(values[key], key)]
    return ((found or list(check_together(values))) + list(check_machines(hosts, roles, voter_flags))
            + list(check_files(texts)) + list(check_names(names, texts, role_path)))


class FilterModule:
    def filters(self):
        return {'quantadb_mistakes': mistakes, 'quantadb_checked_names': lambda _: list(VARIABLES)}
