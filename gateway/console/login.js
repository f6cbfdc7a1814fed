/* Who is signed in, and why the node refuses a request. */
'use strict';

class NotAllowed extends Error {
  /* header: returns a header of the response by its name. */
  constructor(header) {
    super();
    this.isWrongPassword = header('X-Rqlite-Login') === 'wrong';
    this.missing = header('Rqlite-Missing-Permission');
    this.message = this.isWrongPassword ? 'Not allowed: the user name or password is wrong. Reload the page to sign in again.'
      : this.missing ? 'Not allowed: this needs the permission ' + this.missing + '.' : 'Not allowed.';
  }
}

/* The history, the draft and the page itself belong to one user. The browser keeps one login for all its tabs. */
const Login = {
  name: null, // until the node has said it; empty without a login
  ready: Promise.withResolvers(),

  async check() {
    const name = await poll('console/user').then(text => text.replace(/\n$/, ''), () => null);
    if (name === null || name === this.name) return;
    if (this.name !== null) return this.restart();
    this.name = name;
    $('user').textContent = name;
    $('user').parentNode.hidden = $('sign-out').hidden = !name;
    this.claim('localStorage', name);
    this.claim('sessionStorage', name);
    this.ready.resolve();
  },

  /* Removes what another user has left in a storage. */
  claim(kind, name) {
    try {
      const storage = window[kind];
      if ((storage.getItem('rqlite-user') || '') === name) return;
      for (const key of ['rqlite-history', 'rqlite-draft']) storage.removeItem(key);
      storage.setItem('rqlite-user', name);
    } catch { /* full, or private */ }
  },

  /* Loads the page again, without its text and without a login in its address. */
  restart() {
    $('sql').value = '';
    document.body.hidden = true;
    Transaction.become('none');
    Connection.hasTemp = false;
    location.replace(NODE + 'console/');
  },

  /* A browser forgets its login when another one gets 401. Only XMLHttpRequest can give it one, on a route that refuses it. */
  async signOut() {
    /* The rollback needs the login that the next request replaces. */
    await Promise.race([Transaction.leave(false), new Promise(resolve => setTimeout(resolve, POLL_TIMEOUT_MS))]);
    await new Promise(resolve => {
      const r = new XMLHttpRequest();
      r.open('GET', NODE + 'leader', true, 'signed-out', 'signed-out');
      Object.assign(r, {timeout: POLL_TIMEOUT_MS, onloadend: resolve}).send();
    });
    this.claim('localStorage', '');
    this.claim('sessionStorage', '');
    this.restart();
  },

  begin() {
    $('sign-out').addEventListener('click', () => this.signOut());
    window.addEventListener('storage', e => e.key === 'rqlite-user' && this.check());
    window.addEventListener('pageshow', e => e.persisted && this.check());
    this.check();
  },
};
