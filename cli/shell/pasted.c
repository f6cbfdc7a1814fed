/* SPDX-License-Identifier: MIT */
#include "cli/shell/pasted.h"

#include "cli/shell/session.h"

/* NULL: the paste has said nothing of it, or it is no switch. */
static struct pasted_switch *pasted_find(struct pasted *p, const struct pragma *said)
{
    for (struct pasted_switch *w = p->all; w < p->all + p->n; w++)
        if (w->before.name == said->name && w->before.role == said->role) return w;
    return NULL;
}

void pasted_note(struct pasted *p, struct session *s, const char *sql)
{
    const struct pragma said = pragma_read(sql);
    struct pasted_switch *w = pasted_find(p, &said);

    if (said.role != PRAGMA_OF_KEYS && said.role != PRAGMA_OF_MEANING) return;
    if (!w && p->n == PRAGMA_SWITCHES) return;
    if (!w) {
        w = &p->all[p->n++];
        *w = (struct pasted_switch){.before = said};
        int own =
            conn_settings_get(s->connection.settings, conn_settings_find(said.name));

        if (own != CONN_UNSET)
            w->before.on = own;
        else if (!session_has_connection(s) ||
                 !session_ask_switch(s, said.name, &w->before.on))
            w->before.on = !said.on;
    }
    /* What is gathered may never be run. */
    w->turned = said.on != w->before.on || (w->turned && s->transaction.open);
}

static void pasted_set_back(struct pasted_switch *w, struct session *s)
{
    if (!w->turned || !session_set(s, w->before.name, w->before.on)) return;
    w->turned = false;
    session_warn("PRAGMA %s is set back to %s%s", w->before.name,
                 w->before.on ? "ON" : "OFF",
                 session_has_connection(s) ? "" : ", as it applies to all clients");
}

void pasted_leave_out(struct pasted *p, struct session *s, const char *sql)
{
    const struct pragma said = pragma_read(sql);
    struct pasted_switch *w = pasted_find(p, &said);

    if (w && said.on == w->before.on) pasted_set_back(w, s);
}

void pasted_end(const struct pasted *p)
{
    for (const struct pasted_switch *w = p->all; w < p->all + p->n; w++)
        if (w->turned)
            session_warn("the paste has left PRAGMA %s=%s for all clients: PRAGMA %s=%s "
                         "sets it back",
                         w->before.name, w->before.on ? "OFF" : "ON", w->before.name,
                         w->before.on ? "ON" : "OFF");
}

void pasted_cancel(struct pasted *p, struct session *s)
{
    for (size_t i = 0; i < p->n; i++) pasted_set_back(&p->all[i], s);
}
