// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	pb "rqlited/rqlitev1"
)

const (
	defaultPort           = "4001"
	defaultConnectTimeout = 5 * time.Second
	defaultRetryTimeout   = 30 * time.Second
)

// Level is a read consistency level.
type Level = pb.Level

// The read consistency levels. Weak is the default.
const (
	Weak         = pb.Level_WEAK
	None         = pb.Level_NONE
	Linearizable = pb.Level_LINEARIZABLE
	Strong       = pb.Level_STRONG
	Auto         = pb.Level_AUTO
)

// Config describes a cluster and how to use it. Only Hosts is required.
type Config struct {
	Hosts            []string // host:port of the nodes' HTTP ports
	User, Password   string
	TLS              *tls.Config // nil for clear text
	Level            Level
	Freshness        time.Duration // with None: maximum time since contact with the leader
	FreshnessStrict  bool          // also require the writes of that age
	Settings         string        // initial PRAGMA settings, such as "foreign_keys=1"
	Immediate        bool          // transactions take the write lease
	BusyTimeout      time.Duration // wait for the lease or a row lock; 0 for the server's default, negative for none
	StatementTimeout time.Duration // limit on SQL execution; 0 for the server's
	ConnectTimeout   time.Duration // per host; 5 s by default
	RetryTimeout     time.Duration // from the first failure; 30 s by default, negative for no retries
	Concurrent       bool          // transactions that start with a write do not wait their turn, and may conflict
	Locking          bool          // transactions take row locks, unless they take the write lease
	TransactionTemp  bool          // TEMP objects end with their transaction instead of the connection
	ConvertIntegers  bool          // return integers in BOOLEAN columns as bool, and in date columns as time.Time
	// With sql.LevelReadCommitted, transactions have that level unless they request a higher one.
	// Immediate, Concurrent and Locking win over it. Otherwise all are serializable.
	IsolationLevel sql.IsolationLevel
	// Reads outside transactions go to the first host, and everything else to the leader.
	LocalReads bool
	// For test systems: use the hosts even if a recovery has replaced their cluster. This can lose writes.
	AnyCluster bool

	// The options that the DSN turned off, which their environment variables must not turn on.
	declined struct{ concurrent, transactionTemp, anyCluster bool }
}

// applyEnvironment turns options on for programs that cannot be changed.
func (c *Config) applyEnvironment() error {
	for _, option := range []struct {
		variable string
		value    *bool
		declined bool
	}{
		{"RQLITE_CONCURRENT", &c.Concurrent, c.declined.concurrent},
		{"RQLITE_TRANSACTION_TEMP", &c.TransactionTemp, c.declined.transactionTemp},
		{"RQLITE_ANY_CLUSTER", &c.AnyCluster, c.declined.anyCluster},
	} {
		if text := os.Getenv(option.variable); text != "" {
			on, err := parseBool(text)
			if err != nil {
				return fmt.Errorf("rqlited: invalid %s: %w", option.variable, err)
			}
			*option.value = *option.value || on && !option.declined
		}
	}
	return nil
}

type (
	levelKey      struct{}
	immediateKey  struct{}
	concurrentKey struct{}
	retryKey      struct{}
)

// WithLevel overrides the read consistency level of a query or transaction.
func WithLevel(ctx context.Context, level Level) context.Context {
	return context.WithValue(ctx, levelKey{}, level)
}

// WithImmediate makes BeginTx take the write lease, as BEGIN IMMEDIATE does.
func WithImmediate(ctx context.Context) context.Context {
	return context.WithValue(ctx, immediateKey{}, true)
}

// No message quotes the DSN or a value, which may be part of a password.
var (
	errDSN           = errors.New("rqlited: invalid DSN: expected rqlited://[user:password@]host[:port][,host[:port]...][?options]")
	errUnknownOption = errors.New("unknown option")
)

// ParseDSN parses rqlited://user:password@host1:4001,host2:4001?level=none.
// docs/reference/driver-options.md lists the options.
func ParseDSN(dsn string) (Config, error) {
	var c Config
	hosts, query, _ := strings.Cut(strings.TrimPrefix(dsn, "rqlited://"), "?")
	if at := strings.LastIndex(hosts, "@"); at >= 0 {
		u, err := url.Parse("//" + hosts[:at] + "@host")
		if err != nil || u.Host != "host" {
			return c, errDSN
		}
		c.User, hosts = u.User.Username(), hosts[at+1:]
		c.Password, _ = u.User.Password()
	}
	for host := range strings.SplitSeq(strings.TrimSuffix(hosts, "/"), ",") {
		host = strings.TrimSpace(host)
		u, err := url.Parse("//" + host)
		if err != nil || u.Hostname() == "" || u.Host != host {
			return c, errDSN
		}
		if u.Port() == "" {
			host = net.JoinHostPort(u.Hostname(), defaultPort)
		}
		c.Hosts = append(c.Hosts, host)
	}
	options, err := url.ParseQuery(query)
	if err != nil {
		return c, errDSN
	}
	for name, values := range options {
		options[name] = values[len(values)-1:] // the last one wins
	}
	for name := range options {
		err := c.set(name, options)
		// After an unescaped ? or &, the name is the rest of a password.
		if err == errUnknownOption && (strings.Contains(query, "@") || options.Has("password")) {
			return c, errors.New("rqlited: unknown option in the DSN; percent-encode special characters in a password")
		} else if err != nil {
			return c, fmt.Errorf("rqlited: option %s: %w", name, err)
		}
	}
	return c, nil
}

func (c *Config) set(name string, options url.Values) (err error) {
	value := options.Get(name)
	switch name {
	case "user":
		c.User = value
	case "password":
		c.Password = value
	case "level":
		level, ok := pb.Level_value[strings.ToUpper(value)]
		if !ok {
			return errors.New("expected weak, none, linearizable, strong or auto")
		}
		c.Level = Level(level)
	case "freshness":
		c.Freshness, err = parseDuration(value)
	case "freshness_strict":
		c.FreshnessStrict, err = parseBool(value)
	case "foreign_keys":
		var on bool
		c.Settings = "foreign_keys=0"
		if on, err = parseBool(value); on {
			c.Settings = "foreign_keys=1"
		}
	case "immediate":
		c.Immediate, err = parseBool(value)
	case "concurrent":
		c.Concurrent, err = parseBool(value)
		c.declined.concurrent = !c.Concurrent
	case "locking":
		c.Locking, err = parseBool(value)
	case "isolation_level":
		switch strings.ReplaceAll(strings.ToLower(value), " ", "_") {
		case "read_committed":
			c.IsolationLevel = sql.LevelReadCommitted
		case "serializable", "repeatable_read":
			c.IsolationLevel = sql.LevelSerializable
		default:
			return errors.New("expected serializable or read_committed")
		}
	case "transaction_temp":
		c.TransactionTemp, err = parseBool(value)
		c.declined.transactionTemp = !c.TransactionTemp
	case "local_reads":
		c.LocalReads, err = parseBool(value)
	case "any_cluster":
		c.AnyCluster, err = parseBool(value)
		c.declined.anyCluster = !c.AnyCluster
	case "convert_integers":
		c.ConvertIntegers, err = parseBool(value)
	case "busy_timeout":
		if _, err := strconv.ParseUint(value, 10, 64); err == nil { // milliseconds, as in SQLite's PRAGMA
			value += "ms"
		}
		c.BusyTimeout, err = parseWait(value)
	case "retry_timeout":
		c.RetryTimeout, err = parseWait(value)
	case "statement_timeout":
		c.StatementTimeout, err = parseDuration(value)
	case "connect_timeout":
		c.ConnectTimeout, err = parseDuration(value)
	case "tls":
		var on bool
		if on, err = parseBool(value); on {
			c.TLS, err = loadTLS(options)
		}
	case "tls_ca", "tls_cert", "tls_key", "tls_server_name":
		c.TLS, err = loadTLS(options)
	default:
		return errUnknownOption
	}
	return err
}

func parseBool(value string) (bool, error) {
	switch strings.ToLower(value) {
	case "1", "t", "true", "on", "yes":
		return true, nil
	case "0", "f", "false", "off", "no":
		return false, nil
	}
	return false, errors.New("expected true or false")
}

func parseDuration(value string) (time.Duration, error) {
	d, err := time.ParseDuration(value)
	if err != nil {
		return 0, errors.New("expected a duration such as 500ms or 2s")
	}
	return d, nil
}

// parseWait maps an explicit 0 to a negative duration, since 0 selects the default in a Config.
func parseWait(value string) (time.Duration, error) {
	d, err := parseDuration(value)
	if d == 0 {
		d = -1
	}
	return d, err
}

func loadTLS(options url.Values) (*tls.Config, error) {
	config := &tls.Config{ServerName: options.Get("tls_server_name")}
	if path := options.Get("tls_ca"); path != "" {
		pem, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("no PEM certificate in %s", path)
		}
	}
	if options.Get("tls_cert") != "" || options.Get("tls_key") != "" {
		pair, err := tls.LoadX509KeyPair(options.Get("tls_cert"), options.Get("tls_key"))
		if err != nil {
			return nil, fmt.Errorf("loading tls_cert and tls_key: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}
