"""Wider columns.  Django drops and adds the foreign keys to a key that it changes."""
from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("blog", "0003_columns")]
    operations = [
        migrations.AlterField("Post", "id", models.BigAutoField(primary_key=True)),
        migrations.AlterField("Post", "title", models.CharField(max_length=200)),
        migrations.AlterField("Category", "id", models.BigAutoField(primary_key=True)),
        migrations.AlterField("Category", "name", models.CharField(max_length=80, unique=True)),
    ]
