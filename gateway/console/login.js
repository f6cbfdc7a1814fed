/* Who is signed in, and why the node refuses a request. */
'use strict';

/* The permission that each path needs; the first match counts. */
const PERMISSIONS = [['db/query', 'query'], ['db/watch', 'query'], ['db/execute', 'execute'], ['db/request', 'execute'],
  ['db/backup', 'backup'], ['db/load', 'load'], ['db/activity', 'query'], ['db/statements', 'status'], ['readyz', 'ready'], ['console/', 'ui'], ['', 'status']];

class NotAllowed extends Error {
  /* login: the response's header X-Rqlite-Login. */
  constructor(path, login) {
    super();
    this.isWrongPassword = login === 'wrong';
    this.message = this.isWrongPassword ? 'Not allowed: the user name or password is wrong. Reload the page to sign in again.'
      : 'Not allowed: this needs the permission ' + PERMISSIONS.find(([start]) => path.startsWith(start))[1] + '.';
  }
}

async function showUser() {
  const name = await ask('console/user').then(text => text.replace(/\n$/, ''), () => '');
  $('user').textContent = name;
  $('user').parentNode.hidden = !name;
}
