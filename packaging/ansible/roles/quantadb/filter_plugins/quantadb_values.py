"""Turns the inventory, and what an adopted server had before (files/takeover.sh), into the values for its files."""
import re

# These name files or directories that only the adopted machine has.
LOCAL = ('ssl_cert_file', 'ssl_key_file', 'unix_socket_directories', 'cluster_name', 'quantadb.priority',
         'quantadb.region', 'quantadb.upstream')
BACKUP = r'archive_(mode|command|library|timeout)|quantadb\.backup_.*'


def word(value, yes='on', no='off'):
    """YAML reads on, off, yes and no as Booleans."""
    return (yes if value else no) if isinstance(value, bool) else str(value)


def backup_word(value, name):
    return word(value) if name == 'QUANTADB_BACKUP_CHECK' else word(value, 'y', 'n')


def bequest(inherited):
    """What a new machine gets from an adopted one."""
    settings = {name: value for name, value in inherited['settings'].items() if name not in LOCAL}
    return dict(inherited, settings=settings)


def parameters(settings, inherited, tls_file, backup):
    values = {
        'max_worker_processes': 16,
        'ssl_cert_file': '/etc/ssl/certs/ssl-cert-snakeoil.pem',
        'ssl_key_file': '/etc/ssl/private/ssl-cert-snakeoil.key',
        'ssl': True,
    }
    values.update((name, value) for name, value in inherited.get('settings', {}).items()
                  if not (backup and re.fullmatch(BACKUP, name)))
    if tls_file:
        values.update(ssl_cert_file='/etc/quantadb/server.pem', ssl_key_file='/etc/quantadb/server.pem')

    # PostgreSQL takes two spellings of a name for two parameters when it decides which line counts.
    values.update((name.lower(), value) for name, value in settings.items())
    return {name: word(value) for name, value in values.items()}


def locales(databases, settings, inherited):
    wanted = [database.get(key) for database in databases for key in ('locale', 'lc_collate', 'lc_ctype')]
    wanted += [value for name, value in settings.items() if name.lower().startswith('lc_')]
    wanted += inherited.get('locales', [])
    return sorted({name for name in wanted if name and not re.fullmatch(r'(?i)C|POSIX|C\.UTF-?8', name)})


def extensions(database):
    return [entry if isinstance(entry, dict) else {'name': entry} for entry in database.get('extensions', [])]


class FilterModule:
    def filters(self):
        return {
            'quantadb_word': word, 'quantadb_backup_word': backup_word, 'quantadb_bequest': bequest,
            'quantadb_parameters': parameters, 'quantadb_locales': locales, 'quantadb_extensions': extensions,
        }
