{{/*
A value enters a manifest only through "quote", "int", or one of these templates, so that it stays data
whatever the schema admits.  Helm's own functions are not enough:

- YAML also ends a line at U+0085, U+2028 and U+2029, but "nindent" indents only after a line feed.
- "toYaml" does not escape U+2028 and U+2029, turns U+0085 into a space, and returns nothing if the value has
  another control character from U+007F on.  It does not quote the merge key "<<".
- Helm removes "<no value>" from its output, which can turn the rest of an unquoted string into syntax.
- "toJson" escapes "<", U+2028 and U+2029, but not the characters that quantadb.json lists.

checksum/pod covers the text of a pod template, so an ordinary value must keep its spelling there.
*/}}

{{/* Any value, on one line. */}}
{{- define "quantadb.json" -}}
{{- $text := mustToJson . -}}
{{- range regexFindAll `[\x{7f}-\x{9f}\x{feff}\x{fffe}\x{ffff}]` $text -1 | uniq -}}
  {{- $text = replace . (quote . | trimAll `"`) $text -}}
{{- end -}}
{{ $text }}
{{- end }}

{{/* A map or a list as a block, for "nindent". */}}
{{- define "quantadb.yaml" -}}
{{- if regexMatch `[^ \pL\pM\pN\pP\pS]|\\u202[89]|\\u003cno value|"\\u003c\\u003c"` (mustToJson .) -}}
  {{- $lines := list -}}
  {{- range $key, $value := . -}}
    {{- $start := kindIs "map" $ | ternary (print (include "quantadb.json" $key) ":") "-" -}}
    {{- $lines = append $lines (print $start " " (include "quantadb.json" $value)) -}}
  {{- end -}}
{{ join "\n" $lines }}
{{- else -}}
{{ toYaml . }}
{{- end -}}
{{- end }}

{{/* A string in a pod template, which is quoted unless it is a name. */}}
{{- define "quantadb.word" -}}
{{ if regexMatch `^[A-Za-z][\w.-]*$` . }}{{ . }}{{ else }}{{ quote . }}{{ end }}
{{- end }}
