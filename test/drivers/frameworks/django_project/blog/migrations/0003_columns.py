"""New columns and indexes of a table that all regions write."""
from django.db import migrations, models
from django.utils import timezone


class Migration(migrations.Migration):
    dependencies = [("blog", "0002_tables")]
    operations = [
        migrations.AddField("Post", "stars", models.PositiveIntegerField(default=0)),
        migrations.AddField("Post", "state", models.CharField(max_length=10, default="draft", db_index=True)),
        migrations.AddField("Post", "created", models.DateTimeField(auto_now_add=True, default=timezone.now),
                            preserve_default=False),
        migrations.AddField("Post", "editor", models.ForeignKey("auth.User", models.SET_NULL, null=True, blank=True)),
        migrations.AddIndex("Post", models.Index(fields=["category", "-created"], name="recent_posts")),
    ]
