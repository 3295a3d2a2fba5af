class CreateForum < ActiveRecord::Migration[6.1]
  def change
    create_table :users do |t|
      t.string :email, null: false, index: { unique: true }
      t.timestamps
    end
    create_table :roles do |t|
      t.string :name, index: { unique: true }
    end
    create_join_table :roles, :users, column_options: { foreign_key: true }
    create_table :posts do |t|
      t.references :user, null: false, foreign_key: true
      t.string :title, limit: 40
      t.integer :views, null: false, default: 0
      t.timestamps
    end
  end
end
