class ExtendPosts < ActiveRecord::Migration[6.1]
  def change
    add_column :posts, :published, :boolean, null: false, default: false
    add_column :posts, :published_at, :datetime, default: -> { "now()" }
    add_reference :posts, :board, foreign_key: true
    change_column :posts, :views, :bigint, null: false, default: 0
    change_column :posts, :title, :text
    add_column :users, :handle, :string
    add_index :users, :handle, unique: true
    add_timestamps :roles, null: false, default: -> { "CURRENT_TIMESTAMP" }
  end
end
