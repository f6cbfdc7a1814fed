// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"crypto/tls"
	"crypto/x509"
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
	BusyTimeout      time.Duration // wait for the lease; 0 for the server's default, negative for none
	StatementTimeout time.Duration // limit on SQL execution; 0 for the server's
	ConnectTimeout   time.Duration // per host; 5 s by default
	RetryTimeout     time.Duration // from the first failure; 30 s by default, negative for no retries
	Concurrent       bool          // transactions that start with a write do not wait their turn, and may conflict
	TransactionTemp  bool          // TEMP objects end with their transaction instead of the connection
	ConvertIntegers  bool          // return integers in BOOLEAN columns as bool, and in date columns as time.Time
	// Reads outside transactions go to the first host, and everything else to the leader.
	LocalReads bool
	// For test systems: use the hosts even if a recovery has replaced their cluster. This can lose writes.
	AnyCluster bool
	// Deprecated: these have no effect. Every transaction keeps its write lease, and a context that ends cancels its write.
	KeepLease, Interrupt bool
}

// applyEnvironment turns options on for programs that cannot be changed.
func (c *Config) applyEnvironment() error {
	for variable, option := range map[string]*bool{
		"RQLITE_CONCURRENT":       &c.Concurrent,
		"RQLITE_TRANSACTION_TEMP": &c.TransactionTemp,
		"RQLITE_ANY_CLUSTER":      &c.AnyCluster,
	} {
		switch strings.ToLower(os.Getenv(variable)) {
		case "1", "true", "on":
			*option = true
		case "", "0", "false", "off":
		default:
			return fmt.Errorf("rqlited: invalid %s: expected true or false", variable)
		}
	}
	return nil
}

type (
	levelKey      struct{}
	immediateKey  struct{}
	concurrentKey struct{}
)

// WithLevel overrides the read consistency level of a query or transaction.
func WithLevel(ctx context.Context, level Level) context.Context {
	return context.WithValue(ctx, levelKey{}, level)
}

// WithImmediate makes BeginTx take the write lease, as BEGIN IMMEDIATE does.
func WithImmediate(ctx context.Context) context.Context {
	return context.WithValue(ctx, immediateKey{}, true)
}

// The message does not quote the DSN, which may contain a password.
var errDSN = errors.New("rqlited: invalid DSN: expected rqlited://[user:password@]host[:port][,host[:port]...][?options]")

// ParseDSN parses rqlited://user:password@host1:4001,host2:4001?level=none.
// The README lists the options.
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
	for _, host := range strings.Split(strings.TrimSuffix(hosts, "/"), ",") {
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
	for name := range options {
		if err := c.set(name, options); err != nil {
			return c, fmt.Errorf("rqlited: option %s: %w", name, err)
		}
	}
	return c, nil
}

func (c *Config) set(name string, options url.Values) (err error) {
	value := options.Get(name)
	switch name {
	case "level":
		level, ok := pb.Level_value[strings.ToUpper(value)]
		if !ok {
			return errors.New("expected weak, none, linearizable, strong or auto")
		}
		c.Level = Level(level)
	case "freshness":
		c.Freshness, err = time.ParseDuration(value)
	case "freshness_strict":
		c.FreshnessStrict, err = strconv.ParseBool(value)
	case "foreign_keys":
		var on bool
		c.Settings = "foreign_keys=0"
		if on, err = strconv.ParseBool(value); on {
			c.Settings = "foreign_keys=1"
		}
	case "immediate":
		c.Immediate, err = strconv.ParseBool(value)
	case "keep_lease":
		c.KeepLease, err = strconv.ParseBool(value)
	case "concurrent":
		c.Concurrent, err = strconv.ParseBool(value)
	case "transaction_temp":
		c.TransactionTemp, err = strconv.ParseBool(value)
	case "local_reads":
		c.LocalReads, err = strconv.ParseBool(value)
	case "any_cluster":
		c.AnyCluster, err = strconv.ParseBool(value)
	case "interrupt":
		c.Interrupt, err = strconv.ParseBool(value)
	case "convert_integers":
		c.ConvertIntegers, err = strconv.ParseBool(value)
	case "busy_timeout":
		c.BusyTimeout, err = parseWait(value)
	case "retry_timeout":
		c.RetryTimeout, err = parseWait(value)
	case "statement_timeout":
		c.StatementTimeout, err = time.ParseDuration(value)
	case "connect_timeout":
		c.ConnectTimeout, err = time.ParseDuration(value)
	case "tls":
		var on bool
		if on, err = strconv.ParseBool(value); on {
			c.TLS, err = loadTLS(options)
		}
	case "tls_ca", "tls_cert", "tls_key", "tls_server_name":
		c.TLS, err = loadTLS(options)
	default:
		return errors.New("unknown option")
	}
	return err
}

// parseWait maps an explicit 0 to a negative duration, since 0 selects the default in a Config.
func parseWait(value string) (time.Duration, error) {
	d, err := time.ParseDuration(value)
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
	if options.Has("tls_cert") || options.Has("tls_key") {
		pair, err := tls.LoadX509KeyPair(options.Get("tls_cert"), options.Get("tls_key"))
		if err != nil {
			return nil, fmt.Errorf("loading tls_cert and tls_key: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}
