"""Checks recorded HTTP answers against an OpenAPI 3.0 document, and prints one line for each complaint.

Usage: check_openapi.py DOCUMENT ANSWERS.  ANSWERS is a JSON array of objects with the keys path (as in the
document), method, status, type, body and request.  Unlike OpenAPI, this takes a key without a description for an error.
"""
import json
import sys

import jsonschema
import yaml

KEYWORDS = set(jsonschema.Draft4Validator.META_SCHEMA['properties']) | {'$ref', 'nullable', 'example', 'format'}
complaints = set()
with open(sys.argv[1], encoding='utf-8') as file:
    document = yaml.safe_load(file)
with open(sys.argv[2], encoding='utf-8') as file:
    answers = json.load(file)


def translate(schema):
    """Returns the JSON Schema for an OpenAPI schema.  As in OpenAPI 3.0.3, "nullable" does not extend an enum."""
    if '$ref' in schema:
        return translate(document['components']['schemas'][schema['$ref'].split('/')[-1]])
    # In YAML's flow style, a comma in a description begins another key.
    complaints.update(f'unknown keyword "{key}"' for key in schema.keys() - KEYWORDS)
    result = dict(schema)
    if schema.get('type') == 'object':
        result['properties'] = {name: translate(part) for name, part in schema.get('properties', {}).items()}
        result.setdefault('additionalProperties', False)
    if 'items' in schema:
        result['items'] = translate(schema['items'])
    if schema.get('nullable'):
        result['type'] = [schema['type'], 'null']
    return result


def validate(where, described, text):
    for error in jsonschema.Draft4Validator(translate(described['schema'])).iter_errors(json.loads(text)):
        place = '/'.join(part for part in error.absolute_path if isinstance(part, str))
        complaints.add(f'{where}: {place}: {error.message}')


def check(answer):
    where = f"{answer['method']} {answer['path']} {answer['status']}"
    operation = document['paths'][answer['path']][answer['method']]
    content = operation['responses'].get(answer['status'], {}).get('content', {})
    media = answer['type'].split(';')[0]
    if media not in content:
        complaints.add(f'{where}: no answer of type "{media}" is described')
    elif media == 'application/json':
        validate(where, content[media], answer['body'])
    if answer['request'] and answer['status'] == '200':
        validate(f'{where}, request', operation['requestBody']['content']['application/json'], answer['request'])


for each in answers:
    check(each)
succeeded = {(each['path'], each['method']) for each in answers if each['status'] == '200'}
for path, operations in document['paths'].items():
    for method, operation in operations.items():
        if '200' in operation['responses'] and (path, method) not in succeeded:
            complaints.add(f'{method} {path}: no call has succeeded')
for complaint in sorted(complaints):
    print(complaint)
