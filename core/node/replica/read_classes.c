/* SPDX-License-Identifier: MIT */
#include "core/node/replica/read_classes.h"

#include <sys/param.h>

#include "core/base/fnv.h"

enum {
    QUICK_US = 2000,
    SHAPE_BYTES = 2048,
    OLDEST_EVERY = 16, /* turns, at least */
    CROWD_PER_CORE = 6 /* computing threads of all classes, in overload */
};

uint32_t read_classes_shape(uint32_t hash, const char *sql)
{
    uint64_t h = FNV_BEGIN + hash;
    bool quoted = false;

    for (size_t i = 0; i < SHAPE_BYTES && sql[i]; i++) {
        if (sql[i] == '\'')
            quoted = !quoted;
        else if (!quoted)
            h = fnv_bytes(h, sql[i] >= '0' && sql[i] <= '9' ? "0" : &sql[i], 1);
    }
    return (uint32_t)(h ^ h >> 32) | 1;
}

uint8_t read_classes_of_cost(uint64_t cpu_us)
{
    uint8_t found = READ_QUICK;

    for (; cpu_us >= QUICK_US && found < READ_UNLIMITED; cpu_us /= 4) found++;
    return found;
}

uint8_t read_classes_predict(const struct read_classes *c, uint32_t shape)
{
    const struct read_shape *s = &c->shapes[shape % READ_SHAPES];

    return s->hash == shape ? s->cost_class : READ_QUICK;
}

bool read_classes_learn(struct read_classes *c, uint32_t shape, uint8_t cost_class)
{
    const uint8_t before = read_classes_predict(c, shape);

    if (shape == 0 || cost_class == before) return false;
    c->shapes[shape % READ_SHAPES] =
        (struct read_shape){shape, (uint8_t)MAX(cost_class, before - 1)};
    return true;
}

void read_classes_note_departure(struct read_classes *c, unsigned cost_class,
                                 uint64_t waited_ms, uint64_t now_ms)
{
    static const struct departure_rule rule = {
        .threshold = 3, .gap_ms = DEPARTURES_GAP_MS, .averages = true};

    departures_note(&c->of[cost_class].departures, &rule, waited_ms, now_ms);
}

bool read_classes_is_limited(const struct read_classes *c, unsigned cost_class,
                             uint64_t now_ms)
{
    return cost_class < READ_LONG ||
           (cost_class < READ_UNLIMITED &&
            departures_show_overload(&c->of[cost_class].departures, now_ms));
}

/* Reads of ever new shapes all begin as quick ones, and so evade the limits of their classes. */
static bool read_classes_is_crowded(const struct read_classes *c, uint64_t now_ms)
{
    unsigned computing = 0;
    bool overloaded = false;

    for (unsigned i = 0; i < READ_LONG; i++) {
        computing += c->of[i].computing;
        overloaded |= departures_show_overload(&c->of[i].departures, now_ms);
    }
    return overloaded && computing >= CROWD_PER_CORE * c->cores;
}

static bool read_classes_admits(const struct read_classes *c, unsigned cost_class,
                                bool new_thread, uint64_t now_ms)
{
    if (cost_class == READ_QUICK && read_classes_is_crowded(c, now_ms)) return false;
    /* A quick read ends before it could be found to be blocked. */
    if (cost_class == READ_QUICK && !new_thread) return true;
    return c->of[cost_class].computing < c->cores ||
           !read_classes_is_limited(c, cost_class, now_ms);
}

unsigned read_classes_open(const struct read_classes *c, bool new_thread, uint64_t now_ms)
{
    unsigned open = 0;

    for (unsigned i = 0; i < READ_CLASSES; i++)
        if (c->of[i].queued && read_classes_admits(c, i, new_thread, now_ms))
            open |= 1U << i;
    return open;
}

bool read_classes_prefer_newest(struct read_classes *c, unsigned cost_class,
                                uint64_t oldest_ms, uint64_t now_ms)
{
    struct read_class *k = &c->of[cost_class];
    const bool is_patient = departures_are_outwaited(&k->departures, oldest_ms);

    if (!departures_show_overload(&k->departures, now_ms) ||
        oldest_ms < k->departures.patience_ms / 4)
        return false;
    return ++k->turn % (is_patient ? 2 : OLDEST_EVERY) != 0;
}
