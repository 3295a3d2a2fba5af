class IndexPosts < ActiveRecord::Migration[6.1]
  disable_ddl_transaction!

  def change
    add_index :posts, [:user_id, :created_at], algorithm: :concurrently
  end
end
