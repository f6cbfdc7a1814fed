/* The Users tab. A generated password stays on the page only until the next action. */
'use strict';

const Users = {
  begin() {
    $('user-form').addEventListener('submit', e => { e.preventDefault(); guarded(() => this.add()); });
  },

  async ask(path, options) {
    try {
      return JSON.parse(await ask(path, options));
    } catch (e) {
      throw e instanceof Refused && e.body.startsWith('{') ? new Error(JSON.parse(e.body).error) : e;
    }
  },

  async load(outcome = []) {
    $('user-outcome').replaceChildren(...outcome);
    const users = await this.ask('users').catch(e => e), failed = users instanceof Error;
    $('user-form').hidden = failed && outcome.length === 0;
    $('users').hidden = failed || users.length === 0;
    $('users-note').textContent = failed ? users.message
      : (users.length ? '' : 'The cluster keeps no users yet. ') + 'Those of the users file are not listed.';
    if (!failed) $('users').replaceChildren(plainTable('Users', ['Name', 'Permissions', 'Expires', 'Action'], users.map(user => [
      user.username, user.perms.map(p => /[\s,]/.test(p) ? `"${p}"` : p).join(' '), this.expiry(user.expires),
      el('button', {type: 'button', onclick: () => guarded(() => this.remove(user.username))}, 'Remove')])));
  },

  expiry: time => !time ? 'never' : new Date(time) > new Date() ? new Date(time).toLocaleString() : el('span.badge.warn', {}, 'expired'),

  /* At spaces and commas outside quotes. */
  split: text => (text.match(/("[^"]*"|'[^']*'|[^\s,])+/g) ?? []).map(word => word.replace(/(["'])(.*?)\1/g, '$2')),

  async add() {
    const name = $('user-name').value.trim(), perms = this.split($('user-perms').value);
    if (/^\.{0,2}$/.test(name)) throw new Error('Enter a name for the user.'); // a URL cannot end in these
    if (perms.length === 0) throw new Error('Enter at least one permission, such as query.');
    const {password} = await this.ask('users/' + encodeURIComponent(name), {
      method: 'PUT', body: JSON.stringify({exists: false, perms, expires: $('user-expires').value.trim() || null})});
    $('user-form').reset();
    await this.load(['The password of ' + name + ' is ', el('code', {}, password), '. Copy it now: it is shown only once.']);
  },

  async remove(name) {
    $('user-confirm-text').textContent = name + ' loses access on every node at once.';
    $('user-confirm').returnValue = 'no';
    $('user-confirm').showModal();
    await new Promise(resolve => $('user-confirm').addEventListener('close', resolve, {once: true}));
    if ($('user-confirm').returnValue !== 'yes') return;
    await this.ask('users/' + encodeURIComponent(name), {method: 'DELETE'});
    await this.load([name + ' was removed.']);
  },
};
