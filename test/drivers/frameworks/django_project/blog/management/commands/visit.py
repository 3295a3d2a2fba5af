"""Tries to sign up, logs in to the admin site, and adds a post there.  Prints the outcome of signing up."""
from django.contrib.auth import user_logged_in
from django.contrib.auth.models import Group, Permission, User
from django.core.management.base import BaseCommand
from django.db import DatabaseError, transaction
from django.test import Client

from blog.models import Category, Comment


@transaction.atomic
def sign_up(name):
    user = User.objects.create_superuser(name, password="secret")
    group = Group.objects.create(name=name)
    user.groups.add(group)
    group.permissions.set(Permission.objects.filter(codename__endswith="_post"))
    Category.objects.create(name=name)


class Command(BaseCommand):
    def add_arguments(self, parser):
        parser.add_argument("name")

    def handle(self, name, **options):
        try:
            sign_up(name)
            print("signed up")
        except DatabaseError as error:
            print(str(error).splitlines()[0])
            # A login would update the user's row too.
            user_logged_in.disconnect(dispatch_uid="update_last_login")
        user = User.objects.filter(is_superuser=True).earliest("date_joined")
        client = Client()
        response = client.post("/admin/login/", {"username": user.username, "password": "secret"})
        assert response.status_code == 302, response.content
        category = Category.objects.first()
        post = {"title": name * 25, "category": category.pk, "stars": 1, "state": "new", "editor": user.pk}
        response = client.post("/admin/blog/post/add/", post)
        assert response.status_code == 302, response.content
        Comment.objects.create(author=user, body=name)
