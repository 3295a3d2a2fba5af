class CreateMessages < ActiveRecord::Migration[6.1]
  def change
    create_table :boards do |t|
      t.string :name, null: false, index: { unique: true }
    end
    create_table :messages do |t|
      t.references :user, null: false, foreign_key: true
      t.jsonb :body, null: false, default: {}
      t.timestamps
    end
  end
end
