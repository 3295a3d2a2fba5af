desc "Tries to sign up, and writes a post and a message.  Prints the outcome of signing up."
task :visit, [:name] => :environment do |_, args|
  class Role < ActiveRecord::Base; end
  class Post < ActiveRecord::Base; end
  class Message < ActiveRecord::Base; end

  class User < ActiveRecord::Base
    has_and_belongs_to_many :roles
    has_many :posts
    has_many :messages
  end

  begin
    user = User.create!(email: args.name, roles: %w[kept removed].map { |role| Role.new(name: "#{role} #{args.name}") })
    user.roles.last.then { |role| user.roles.delete(role) }
    puts "signed up"
  rescue ActiveRecord::StatementInvalid => e
    puts e.message.lines.first
  end
  User.first.posts.create!(title: args.name * 25).update!(published: true, views: 2**40)
  User.first.messages.create!(body: { from: args.name })
end
