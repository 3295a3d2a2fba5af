"""The admin site, with the posts."""
from django.contrib import admin
from django.urls import path

from blog.models import Post

admin.site.register(Post)
urlpatterns = [path("admin/", admin.site.urls)]
