# Places orders with ActiveRecord, and never retries. QuantaFrameworks.pm describes the arguments and the output.
require 'active_record'
require 'fileutils'

NAME, CONTROL = ARGV
ActiveRecord::Base.establish_connection(adapter: 'postgresql', database: ENV.fetch('PGDATABASE'))

class Account < ActiveRecord::Base
  has_many :orders
end

class Order < ActiveRecord::Base
  self.record_timestamps = false # created_at comes from the server
  has_many :items
end

class Item < ActiveRecord::Base
end

def think
  sleep(rand * 0.02)
end

# Keeps the transaction open for as long as the file "hold" exists.
def hold_if_asked
  FileUtils.touch("#{CONTROL}/#{NAME}.held") if File.exist?("#{CONTROL}/hold")
  sleep 0.02 while File.exist?("#{CONTROL}/hold")
end

def try_to_add_item(order, quantity)
  Item.transaction(requires_new: true) { Item.create!(order_id: order.id, quantity: quantity).tap { hold_if_asked } }
rescue ActiveRecord::StatementInvalid => e
  raise unless quantity.zero? && e.cause.is_a?(PG::CheckViolation)
end

def place_order(label)
  Account.transaction do
    account = Account.lock.find_by!(name: NAME)
    items = [1, 2].map { |quantity| Item.new(quantity: quantity) }
    order = account.orders.create!(label: label, number: account.placed + 1, items: items).reload
    think
    items += [0, 3].filter_map { |quantity| try_to_add_item(order, quantity) }
    account.update!(placed: order.number)
    think
    [order.id, order.number, order.token, order.created_at.utc.strftime('%FT%T.%6N'), *items.map(&:id).sort].join(' ')
  end
end

# ActiveRecord wraps the driver's error, and can meet further errors while it rolls back.
def sqlstates(error)
  causes = Enumerator.produce(error, &:cause).take_while(&:itself)
  found = causes.grep(PG::Error).filter_map { |cause| cause.result&.error_field(PG::PG_DIAG_SQLSTATE) }
  found.empty? ? 'none' : found.uniq.sort.join('+')
end

$stdout.sync = true
1.step do |attempt|
  break if File.exist?("#{CONTROL}/stop")

  label = "#{NAME}/#{attempt}"
  began = Time.now.to_f
  result = begin
    ['ok', place_order(label)]
  rescue ActiveRecord::ActiveRecordError, PG::Error => e
    ActiveRecord::Base.connection_handler.clear_active_connections! # as Rails does after each request
    [sqlstates(e), e.message.split.join(' ')]
  end
  puts [label, began, Time.now.to_f, *result].join("\t")
  think
  sleep ENV.fetch('WORKER_PAUSE', 0).to_f
end
