"""In a browser: the Users tab."""
import pytest
from conftest import basic, wait_until
from test_console import browser, one_browser, start_with_user  # noqa: F401

pytestmark = pytest.mark.exhaustive


def test_the_tab_adds_lists_and_removes_a_user(node, browser, directory):  # noqa: F811
    browser.expect("400")
    start_with_user(node, directory, "bob", "all")
    browser.open(node, "users", login="bob:secret@")
    wait_until(browser.id("user-name").is_displayed, "the form")
    browser.id("user-name").send_keys("<b>ana</b>")
    browser.id("user-perms").send_keys("query, changez")
    browser.id("user-add").click()
    wait_until(lambda: '"changez", which does not exist' in browser.id("alert").text, "the refusal")
    browser.id("user-perms").clear()
    browser.id("user-perms").send_keys("query, changes")
    browser.id("user-add").click()
    login = {"Authorization": basic("<b>ana</b>:" + browser.wait("#user-outcome code")[0].text)}
    assert [cell.text for cell in browser.wait("#users td", 4)] == ["<b>ana</b>", "query changes", "never", "Remove"]
    assert node.get("/db/query?q=SELECT+1", headers=login).status == 200
    browser.all("#users button")[0].click()
    browser.all("#user-confirm .danger")[0].click()
    wait_until(lambda: "keeps no users" in browser.id("users-note").text, "the removal")
    assert node.get("/db/query?q=SELECT+1", headers=login).status == 401


def test_the_tab_names_the_permission_that_it_needs(node, browser, directory):  # noqa: F811
    browser.expect("401|403")
    start_with_user(node, directory, "eve", "query", "status", "ui")
    browser.open(node, "users", login="eve:secret@")
    wait_until(lambda: "permission all" in browser.id("users-note").text, "the note")
    assert not browser.id("user-form").is_displayed()
