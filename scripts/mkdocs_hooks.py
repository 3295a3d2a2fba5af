"""Adapt the manual, which is written to be read in the repository, to MkDocs, and check the result."""
import html
import logging
import os
import re
from pathlib import Path
from urllib.parse import unquote

from mkdocs.structure.files import File

log = logging.getLogger('mkdocs.hooks')

# Pages at the top of the repository that are also part of the site.
TOP_PAGES = ('CHANGELOG.md', 'SECURITY.md')
LINK = re.compile(r'(!?)\[([^\]]*)\]\(([^()\s#:]+)(#[^()\s]*)?\)')


def on_config(config):
    """Make each section of docs/README.md, with its list of links, a section of the navigation."""
    contents = Path(config['docs_dir'], 'README.md').read_text(encoding='utf-8')
    config['nav'] = [{'Contents': 'README.md'}]
    for section in contents.split('\n## ')[1:]:
        links = re.findall(r'^- \[(.*?)\]\((?:\.\./)?(.*?)\)', section, re.MULTILINE)
        config['nav'].append({section.split('\n')[0]: [{title: path} for title, path in links]})
    return config


def on_files(files, config):
    for name in TOP_PAGES:
        files.append(File(name, os.path.dirname(config['docs_dir']), config['site_dir'], False))
    return files


def indent_lists(markdown):
    """Python-Markdown needs four spaces before the rest of a list item, and a blank line after a nested block."""
    lines = []
    item_indent = 0
    in_code = in_block = False
    for line in markdown.split('\n'):
        marker = None if in_code else re.match(r'(-|\d+\.) ', line)
        if marker:
            lines += [''] if in_block else []
            item_indent, in_block = marker.end(), False
        elif item_indent and line.startswith(' ' * item_indent):
            in_block = in_block or lines[-1] == ''
            line = '    ' + line[item_indent:]
        elif line:
            item_indent, in_block = 0, False
        in_code ^= line.lstrip().startswith('```')
        lines.append(line)
    return '\n'.join(lines)


def on_page_markdown(markdown, page, config, files):
    """Point each link to the site's copy of its file.  If the site has none, show the file's name instead."""
    top = Path(config['docs_dir']).resolve().parent
    in_site = {Path(file.abs_src_path).resolve(): file.src_path for file in files}

    def rewrite(link):
        image, text, path, anchor = link.groups('')
        source = Path(page.file.abs_src_path).parent.joinpath(path).resolve()
        if source in in_site:
            relative = os.path.relpath(in_site[source], os.path.dirname(page.file.src_path) or '.')
            return f'{image}[{text}]({relative}{anchor})'
        if not source.exists():
            log.warning('%s: no file %s', page.file.src_path, path)
        name = os.path.relpath(source, top)
        return f'`{name}`' if name.endswith(text) else f'{text} (`{name}`)'

    return indent_lists(LINK.sub(rewrite, markdown))


def on_post_build(config):
    """MkDocs checks neither anchors nor what a page loads."""
    pages = {path.resolve(): path.read_text(encoding='utf-8') for path in Path(config['site_dir']).rglob('*.html')}
    for path, text in pages.items():
        for url in re.findall(r'<(?:script|link|img|iframe)\b[^>]*\b(?:src|href)="((?:https?:)?//[^"]*)', text):
            log.warning('%s loads %s from another site', path, url)
        for name, anchor in set(re.findall(r'<a href="([^"#:]*)#([^"]+)"', text)):
            target = (path.parent / name).resolve() if name else path
            if f'id="{unquote(html.unescape(anchor))}"' not in pages.get(target, ''):
                log.warning('%s: no anchor %s#%s', path, name, anchor)
        if '```' in text:
            log.warning('%s has a code block that was not recognized', path)
