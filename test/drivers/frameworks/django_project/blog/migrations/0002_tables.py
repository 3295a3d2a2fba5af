"""New tables, one of them with rows."""
from django.db import migrations, models


def add_tag(apps, schema_editor):
    apps.get_model("blog", "Tag").objects.create(name="first")


class Migration(migrations.Migration):
    dependencies = [("blog", "0001_initial")]
    operations = [
        migrations.CreateModel("Tag", [
            ("id", models.BigAutoField(primary_key=True)),
            ("name", models.SlugField(unique=True)),
            ("categories", models.ManyToManyField("blog.Category")),
        ]),
        migrations.CreateModel("Comment", [
            ("id", models.BigAutoField(primary_key=True)),
            ("author", models.ForeignKey("auth.User", models.CASCADE)),
            ("body", models.TextField()),
        ]),
        migrations.RunPython(add_tag),
    ]
