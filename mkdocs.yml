# The manual as a site: "make docs".  The navigation comes from docs/README.md; see scripts/mkdocs_hooks.py.
site_name: QuantaDB
site_dir: build/site
strict: true
use_directory_urls: false
hooks:
  - scripts/mkdocs_hooks.py
theme:
  name: material
  font: false                 # The default fonts are loaded from another site.
extra_css:
  - site.css
plugins:
  - search:
      separator: '[\s\-.,()=]+'   # so that "priority" finds quantadb.priority
markdown_extensions:
  - sane_lists
  - pymdownx.superfences      # code blocks inside lists
  - toc:
      permalink: true
      toc_depth: 3
