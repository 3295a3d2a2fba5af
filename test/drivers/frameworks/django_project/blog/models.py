"""The models after the last migration."""
from django.conf import settings
from django.db import models


class Category(models.Model):
    name = models.CharField(max_length=80, unique=True)


class Tag(models.Model):
    name = models.SlugField(unique=True)
    categories = models.ManyToManyField(Category)


class Post(models.Model):
    title = models.CharField(max_length=200)
    category = models.ForeignKey(Category, models.CASCADE)
    stars = models.PositiveIntegerField(default=0)
    state = models.CharField(max_length=10, default="draft", db_index=True)
    created = models.DateTimeField(auto_now_add=True)
    editor = models.ForeignKey(settings.AUTH_USER_MODEL, models.SET_NULL, null=True, blank=True)

    class Meta:
        indexes = [models.Index(fields=["category", "-created"], name="recent_posts")]


class Comment(models.Model):
    author = models.ForeignKey(settings.AUTH_USER_MODEL, models.CASCADE)
    body = models.TextField()
