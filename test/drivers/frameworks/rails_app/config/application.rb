# A Rails application that writes no files.  libpq's variables name the server.
require "rails"
require "active_record/railtie"

class Forum < Rails::Application
  config.root = File.expand_path("..", __dir__)
  config.load_defaults 6.1
  config.eager_load = false
  config.logger = Logger.new(nil)
  config.secret_key_base = "only for tests"
  config.active_record.dump_schema_after_migration = false
end
