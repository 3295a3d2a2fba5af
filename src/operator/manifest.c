/*-------------------------------------------------------------------------
 *
 * manifest.c
 *		Read the YAML that Helm has rendered, and write the values that it reads.
 *
 * policy.c must see what Kubernetes will see, so everything that two parsers could read
 * differently is refused: aliases, tags, merge keys, repeated keys, and the line breaks at
 * which Helm does not look for the end of a document.  The chart uses none of them.
 *
 *-------------------------------------------------------------------------
 */
#include "operator/operator.h"

#include <unistd.h>
#include <yaml.h>

#define MAX_DEPTH	64

static bool read_node(yaml_parser_t *parser, int depth, json_t **node);

static json_t *
convert_scalar(const yaml_event_t *event)
{
	const char *text = (const char *) event->data.scalar.value;

	if (event->data.scalar.style == YAML_PLAIN_SCALAR_STYLE)
	{
		json_t	   *value = text[0] == '\0' || EQUAL(text, "~") ? json_null() : json_loads(text, JSON_DECODE_ANY, NULL);

		if (value != NULL)
			return value;
		if (text[0] == '0' && text[strspn(text, "01234567")] == '\0')
			return json_integer(strtoll(text, NULL, 8));
	}
	return strlen(text) == event->data.scalar.length ? json_string(text) : NULL;
}

static bool
read_mapping(yaml_parser_t *parser, int depth, json_t *object)
{
	for (;;)
	{
		json_t	   *key;
		json_t	   *value;

		if (!read_node(parser, depth, &key))
			return false;
		if (key == NULL)
			return true;
		if (!json_is_string(key) || EQUAL(qdb_text(key), "<<") || json_object_get(object, qdb_text(key)) != NULL)
			return qdb_fail("the chart's output has an invalid or repeated key \"%s\"", qdb_text(key));
		if (!read_node(parser, depth, &value))
			return false;
		json_object_set(object, qdb_text(key), value);
	}
}

static bool
read_sequence(yaml_parser_t *parser, int depth, json_t *array)
{
	json_t	   *item;

	while (read_node(parser, depth, &item))
	{
		if (item == NULL)
			return true;
		json_array_append(array, item);
	}
	return false;
}

/* *node is NULL at the end of a mapping, a sequence or the stream. */
static bool
read_node(yaml_parser_t *parser, int depth, json_t **node)
{
	yaml_event_t event;
	yaml_event_type_t type;
	bool		plain = depth < MAX_DEPTH;

	do
	{
		if (!yaml_parser_parse(parser, &event))
			return qdb_fail("could not parse the chart's output: %s", parser->problem != NULL ? parser->problem : "");
		type = event.type;
		*node = NULL;
		if (type == YAML_SCALAR_EVENT)
			plain = (*node = qdb_keep(convert_scalar(&event))) != NULL && event.data.scalar.tag == NULL;
		yaml_event_delete(&event);
	} while (type == YAML_STREAM_START_EVENT || type == YAML_DOCUMENT_START_EVENT || type == YAML_DOCUMENT_END_EVENT);

	if (!plain || type == YAML_ALIAS_EVENT)
		return qdb_fail("the chart's output has an alias, a tag, a null character or too deep a structure");
	if (type == YAML_MAPPING_START_EVENT)
		return read_mapping(parser, depth + 1, *node = qdb_build("{}"));
	if (type == YAML_SEQUENCE_START_EVENT)
		return read_sequence(parser, depth + 1, *node = qdb_build("[]"));
	return true;
}

bool
qdb_parse_manifest(const char *text, json_t *objects)
{
	static const char *const breaks[] = {"\r", "\xc2\x85", "\xe2\x80\xa8", "\xe2\x80\xa9"};
	json_t	   *documents = qdb_build("[]");
	yaml_parser_t parser;
	bool		parsed;

	for (size_t i = 0; i < lengthof(breaks); i++)
	{
		if (strstr(text, breaks[i]) != NULL)
			return qdb_fail("the chart's output has an unescaped line break other than a line feed");
	}
	if (!yaml_parser_initialize(&parser))
		qdb_allocated(NULL);
	yaml_parser_set_input_string(&parser, (const unsigned char *) text, strlen(text));
	parsed = read_sequence(&parser, 0, documents);
	yaml_parser_delete(&parser);
	EACH(document, documents)
	{
		if (!json_is_null(document))
			json_array_append(objects, document);
	}
	return parsed;
}

/*
 * Helm reads JSON as YAML, which folds or refuses some characters that JSON leaves unescaped.  YAML has no
 * surrogate pairs, so JSON_ENSURE_ASCII is no remedy.
 */
bool
qdb_write_values(const json_t *values, int file)
{
	char	   *json = qdb_allocated(json_dumps(values, JSON_COMPACT));
	char	   *yaml = qdb_allocated(malloc(strlen(json) * strlen("\\U0000007f") + 1));
	char	   *end = yaml;
	bool		written;

	/* Jansson's output is valid UTF-8, and only its strings can have anything but ASCII. */
	for (const unsigned char *next = (const unsigned char *) json; *next != '\0';)
	{
		unsigned	code = *next++;
		int			following = (code >= 0xc0) + (code >= 0xe0) + (code >= 0xf0);

		if (following > 0)
			code &= 0x3f >> following;
		while (following-- > 0)
			code = code << 6 | (*next++ & 0x3f);
		end += code < 0x7f ? sprintf(end, "%c", (int) code) : sprintf(end, "\\U%08x", code);
	}
	written = write(file, yaml, end - yaml) == end - yaml;
	free(json);
	free(yaml);
	return written;
}
