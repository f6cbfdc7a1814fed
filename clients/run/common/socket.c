/* SPDX-License-Identifier: MIT */
#include "clients/run/common/socket.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <stdatomic.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "clients/run/common/config.h"
#include "clients/run/common/tls_client.h"
#include "core/base/clock.h"
#include "core/base/hostport.h"
#include "core/base/tcp.h"

enum { PATIENCE_ROUND_TRIPS = 3, LONGEST_PATIENCE_MS = 4000, DOUBLINGS_MAX = 8 };

static atomic_int round_trip_ms;
static atomic_uint timeouts; /* of attempts to connect, since one succeeded */

int socket_round_trip_ms(void)
{
    return round_trip_ms;
}

static int socket_lengthen_patience(int ms)
{
    return MAX(config.patience_ms, MIN(ms, LONGEST_PATIENCE_MS));
}

int socket_patience_ms(void)
{
    return socket_lengthen_patience(PATIENCE_ROUND_TRIPS * round_trip_ms);
}

/* A dead node is left quickly. If none responds, they may be far away, so each round of
 * attempts gets twice the time. */
static int socket_connect_ms(void)
{
    const unsigned rounds = timeouts / (unsigned)MAX(config.n_nodes, 1);

    return socket_lengthen_patience(MIN(socket_patience_ms(), LONGEST_PATIENCE_MS)
                                    << MIN(rounds, DOUBLINGS_MAX)) /
           2;
}

static bool socket_wait(int fd, short events, int wait_ms)
{
    struct pollfd p = {.fd = fd, .events = events};
    uint64_t deadline = clock_real_ms() + (uint64_t)wait_ms;
    int ready;

    while ((ready = poll(&p, 1, wait_ms)) < 0 && errno == EINTR)
        if ((wait_ms = (int)(deadline - clock_real_ms())) < 0) break;
    return ready > 0;
}

/* A socket becomes writable only once a third of its buffer is free, which may take long. */
static bool socket_await_room(int fd)
{
    for (uint64_t before = tcp_unacknowledged(fd), after;; before = after) {
        if (socket_wait(fd, POLLOUT, socket_patience_ms())) return true;
        if ((after = tcp_unacknowledged(fd)) >= before) return false;
    }
}

static bool socket_send(int fd, const char *data, size_t len)
{
    while (len > 0) {
        ssize_t n = send(fd, data, len, MSG_NOSIGNAL);

        if (n >= 0) {
            data += n;
            len -= (size_t)n;
        } else if (errno != EAGAIN || !socket_await_room(fd)) {
            return false;
        }
    }
    return true;
}

/* OpenSSL writes to memory, because its socket BIO would raise SIGPIPE. */
static bool socket_flush_tls(struct socket *s)
{
    char *data;
    long len = BIO_get_mem_data(SSL_get_wbio(s->tls), &data);
    bool sent = socket_send(s->fd, data, (size_t)len);

    (void)BIO_reset(SSL_get_wbio(s->tls));
    return sent;
}

static enum err socket_handshake(struct socket *s, const char *host, struct why *why)
{
    if (!(s->tls = tls_client_new(host, why))) return why->code;
    SSL_set0_wbio(s->tls, BIO_new(BIO_s_mem()));
    if (!SSL_get_wbio(s->tls) || !SSL_set_rfd(s->tls, s->fd))
        return why_set(why, ERR_NOMEM, "out of memory");
    for (;;) {
        int status = SSL_get_error(s->tls, SSL_connect(s->tls));

        if (!socket_flush_tls(s)) break;
        if (status == SSL_ERROR_NONE) return ERR_OK;
        if (status != SSL_ERROR_WANT_READ ||
            !socket_wait(s->fd, POLLIN, socket_patience_ms()))
            break;
    }
    long verdict = SSL_get_verify_result(s->tls);

    ERR_clear_error();
    if (verdict == X509_V_OK)
        return why_set(why, ERR_UNREACHABLE, "TLS handshake failed");
    return why_set(why, ERR_INVALID, "certificate rejected: %s%s",
                   X509_verify_cert_error_string(verdict),
                   verdict == X509_V_ERR_HOSTNAME_MISMATCH &&
                           tls_client_has_partial_wildcard(s->tls, host)
                       ? "; partial wildcards, such as db*.example.com, are not accepted"
                       : "");
}

/* A daemon that has closed its standard streams may still write to them. */
static int socket_new_descriptor(int family)
{
    int fd = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0 || fd > STDERR_FILENO) return fd;
    int moved = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);

    close(fd);
    return moved;
}

/* Returns an errno value. */
static int socket_connect(struct socket *s, const union socket_address *to)
{
    socklen_t len = to->any.sa_family == AF_INET ? sizeof to->v4 : sizeof to->v6;
    int fd = socket_new_descriptor(to->any.sa_family), error = ETIMEDOUT;
    struct stat info;

    if (fd < 0) return errno;
    if (fstat(fd, &info) || (connect(fd, &to->any, len) && errno != EINPROGRESS))
        error = errno;
    else if (socket_wait(fd, POLLOUT, socket_connect_ms()))
        getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
    if (error) {
        timeouts += error == ETIMEDOUT;
        close(fd);
        return error;
    }
    timeouts = 0;
    round_trip_ms = (int)tcp_round_trip_ms(fd);
    tcp_configure(fd);
    *s = (struct socket){.fd = fd, .inode = info.st_ino};
    return 0;
}

/* Returns the port, or NULL if the name is not HOST:PORT. */
static const char *socket_split(const char *name, char host[NI_MAXHOST])
{
    struct hostport parts;

    return hostport_split(&parts, name) && hostport_copy_host(&parts, host, NI_MAXHOST)
               ? parts.port
               : NULL;
}

enum err socket_resolve(struct socket_addresses *out, const char *name, int flags,
                        struct why *why)
{
    struct addrinfo hints = {.ai_flags = flags, .ai_socktype = SOCK_STREAM}, *found;
    char host[NI_MAXHOST];
    const char *port = socket_split(name, host);

    memset(out, 0, sizeof *out);
    if (!port) return why_set(why, ERR_INVALID, "invalid address");
    int error = getaddrinfo(host, port, &hints, &found);

    if (error) return why_set(why, ERR_UNREACHABLE, "%s", gai_strerror(error));
    for (struct addrinfo *i = found; i && out->n < SOCKET_ADDRESSES_MAX; i = i->ai_next)
        if (i->ai_addrlen <= sizeof *out->list)
            memcpy(&out->list[out->n++], i->ai_addr, i->ai_addrlen);
    freeaddrinfo(found);
    return ERR_OK;
}

bool socket_address_equal(const union socket_address *a, const union socket_address *b)
{
    return memcmp(&a->v6, &b->v6, sizeof a->v6) == 0;
}

void socket_addresses_remove_first(struct socket_addresses *addresses)
{
    if (addresses->n == 0) return;
    memmove(addresses->list, addresses->list + 1,
            (size_t)--addresses->n * sizeof *addresses->list);
}

enum err socket_open(struct socket *s, const char *name, struct socket_addresses *to,
                     struct why *why)
{
    char host[NI_MAXHOST];
    int error = EDESTADDRREQ;

    *s = (struct socket){.fd = -1};
    if (!socket_split(name, host)) return why_set(why, ERR_INVALID, "invalid address");
    while (to->n > 0 && (error = socket_connect(s, to->list)))
        socket_addresses_remove_first(to);
    if (error) return why_set(why, ERR_UNREACHABLE, "%s", strerror(error));
    return config.tls ? socket_handshake(s, host, why) : ERR_OK;
}

bool socket_is_owned(const struct socket *s)
{
    struct stat info;

    return s->fd >= 0 && !fstat(s->fd, &info) && S_ISSOCK(info.st_mode) &&
           info.st_ino == s->inode;
}

void socket_close(struct socket *s)
{
    SSL_free(s->tls);
    if (socket_is_owned(s)) close(s->fd);
}

bool socket_write(struct socket *s, const void *data, size_t len)
{
    size_t written;

    if (!s->tls || len == 0) return socket_send(s->fd, data, len);
    return SSL_write_ex(s->tls, data, len, &written) && socket_flush_tls(s);
}

ssize_t socket_read(struct socket *s, void *out, size_t cap, int wait_ms)
{
    if (!(s->tls && SSL_pending(s->tls)) && !socket_wait(s->fd, POLLIN, wait_ms))
        return 0;
    if (!s->tls) {
        ssize_t n = recv(s->fd, out, cap, 0);

        return n > 0 ? n : n < 0 && errno == EAGAIN ? 0 : -1;
    }
    size_t len;

    ERR_clear_error();
    if (SSL_read_ex(s->tls, out, cap, &len)) return (ssize_t)len;
    bool again = SSL_get_error(s->tls, 0) == SSL_ERROR_WANT_READ;

    ERR_clear_error();
    return again ? 0 : -1;
}
