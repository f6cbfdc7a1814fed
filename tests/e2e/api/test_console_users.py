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
    for name, refusal in (" ", "Enter a name"), ("<b>ana", "at least one permission"):
        browser.id("user-name").send_keys(name)
        browser.id("user-perms").send_keys(",")
        browser.id("user-add").click()
        wait_until(lambda: refusal in browser.id("alert").text, refusal)  # noqa: B023
    browser.id("user-perms").send_keys("query, changez")
    browser.id("user-add").click()
    wait_until(lambda: '"changez", which does not exist' in browser.id("alert").text, "the refusal")
    browser.id("user-perms").clear()
    browser.id("user-perms").send_keys('query, changes execute:"order details"')
    browser.id("user-add").click()
    login = {"Authorization": basic("<b>ana:" + browser.wait("#user-outcome code")[0].text)}
    assert [cell.text for cell in browser.wait("#users td", 4)] == ["<b>ana", 'query changes "execute:order details"', "never", "Remove"]
    assert node.get("/db/query?q=SELECT+1", headers=login).status == 200
    browser.all("#users button")[0].click()
    browser.all("#user-confirm .danger")[0].click()
    wait_until(lambda: "keeps no users" in browser.id("users-note").text, "the removal")
    assert node.get("/db/query?q=SELECT+1", headers=login).status == 401


def test_the_placeholders_fit(node, browser, directory):  # noqa: F811
    start_with_user(node, directory, "bob", "all")
    browser.open(node, "users", login="bob:secret@")
    wait_until(browser.id("user-name").is_displayed, "the form")
    assert browser.driver.execute_script("""return [$('user-perms'), $('user-expires')].map(input => {
        input.value = input.placeholder;
        return input.scrollWidth <= input.clientWidth; })""") == [True, True]


def test_users_files_that_differ_are_shown_beside_users_and_nodes(node, browser, directory):  # noqa: F811
    start_with_user(node, directory, "bob", "all")
    for tab in "users", "nodes":
        browser.open(node, tab, login="bob:secret@")
        shown = browser.driver.execute_script("""return [[], ['3']].map(other_users => {
            showHead({store: {health: {other_users}}});
            return $('main').innerText.includes('of node 3 differ. Either may be outdated'); })""")
        assert shown == [False, True]


def test_the_tab_names_the_permission_that_it_needs(node, browser, directory):  # noqa: F811
    browser.expect("401|403")
    start_with_user(node, directory, "eve", "query", "status", "ui")
    browser.open(node, "users", login="eve:secret@")
    wait_until(lambda: "permission all" in browser.id("users-note").text, "the note")
    assert not browser.id("user-form").is_displayed()
