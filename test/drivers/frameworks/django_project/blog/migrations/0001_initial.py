"""The first release.  It depends on the other applications, so that one command installs all of it."""
from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [
        ("admin", "0003_logentry_add_action_flag_choices"),
        ("auth", "0012_alter_user_first_name_max_length"),
        ("sessions", "0001_initial"),
    ]
    operations = [
        migrations.CreateModel("Category", [
            ("id", models.AutoField(primary_key=True)),
            ("name", models.CharField(max_length=40, unique=True)),
        ]),
        migrations.CreateModel("Post", [
            ("id", models.AutoField(primary_key=True)),
            ("title", models.CharField(max_length=40)),
            ("category", models.ForeignKey("blog.Category", models.CASCADE)),
        ]),
    ]
