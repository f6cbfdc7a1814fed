// SPDX-License-Identifier: MIT

/** The protocol, failover and transaction state below the JDBC classes. Not a public API. */
package rqlited.jdbc.client;
