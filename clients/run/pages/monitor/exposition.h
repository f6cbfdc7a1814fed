/* SPDX-License-Identifier: MIT */
/* The launcher's metrics, in Prometheus's text format. They reveal no paths. Any thread. */
#ifndef CLIENTS_RUN_PAGES_MONITOR_EXPOSITION_H
#define CLIENTS_RUN_PAGES_MONITOR_EXPOSITION_H

#include <event2/buffer.h>
#include <stdbool.h>
#include <stdint.h>

void exposition_write(struct evbuffer *out, uint64_t lease_ms, bool has_directory);

#endif
