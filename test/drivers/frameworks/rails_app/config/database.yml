production:
  adapter: postgresql
  database: <%= ENV["PGDATABASE"] %>
  schema_search_path: forum
