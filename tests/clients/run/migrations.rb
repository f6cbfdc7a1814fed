require 'active_record'

ActiveRecord::Base.establish_connection(adapter: 'sqlite3', database: 'app.db', timeout: 5000)
ActiveRecord::Migration.verbose = false

class Person < ActiveRecord::Base; end

class CreatePeople < ActiveRecord::Migration[6.1]
  def change
    create_table(:people) { |t| t.string :title, index: { unique: true } }
    create_table(:pets) { |t| t.references :person, foreign_key: true }
  end
end

class RenameTitle < ActiveRecord::Migration[6.1]
  def change
    rename_column :people, :title, :name
    change_column_null :people, :name, false
  end
end

Person.transaction { CreatePeople.migrate(:up) }
Person.create!(title: 'ada')
Person.transaction { RenameTitle.migrate(:up) }
Person.reset_column_information
Person.transaction do
  Person.find_or_create_by!(name: 'bob')
  Person.transaction(requires_new: true) { Person.create!(name: 'ada') }
rescue ActiveRecord::RecordNotUnique => e
  puts e.message
end
p Person.order(:id).pluck(:id, :name)
ActiveRecord::SchemaDumper.dump
