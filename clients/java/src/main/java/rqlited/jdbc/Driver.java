// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.DriverPropertyInfo;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.util.Arrays;
import java.util.Properties;
import java.util.ResourceBundle;
import java.util.logging.Logger;
import rqlited.jdbc.client.Config;
import rqlited.jdbc.client.Errors;
import rqlited.jdbc.client.Option;

/**
 * The driver for {@code jdbc:rqlited://host1:4001,host2:4001}. DriverManager finds it by itself.
 */
public final class Driver implements java.sql.Driver {
  static final String VERSION = ResourceBundle.getBundle("rqlited.jdbc.build").getString("version");

  static {
    try {
      DriverManager.registerDriver(new Driver());
    } catch (SQLException e) {
      throw new ExceptionInInitializerError(e);
    }
  }

  @Override
  public Connection connect(String url, Properties info) throws SQLException {
    return acceptsURL(url)
        ? new RqlitedConnection(
            new Config(url, info == null ? new Properties() : info),
            DriverManager.getLoginTimeout())
        : null;
  }

  @Override
  public boolean acceptsURL(String url) {
    return url != null && url.regionMatches(true, 0, Config.PREFIX, 0, Config.PREFIX.length());
  }

  @Override
  public DriverPropertyInfo[] getPropertyInfo(String url, Properties info) {
    return Arrays.stream(Option.values())
        .map(o -> {
          // Tools pass these values back as properties.
          String unset = o.enablesTls() ? null : o.defaultValue;
          return new DriverPropertyInfo(
              o.key, info == null ? unset : info.getProperty(o.key, unset));
        })
        .toArray(DriverPropertyInfo[]::new);
  }

  @Override
  public int getMajorVersion() {
    return versionPart(VERSION, 0);
  }

  @Override
  public int getMinorVersion() {
    return versionPart(VERSION, 1);
  }

  @Override
  public boolean jdbcCompliant() {
    return false;
  }

  @Override
  public Logger getParentLogger() throws SQLFeatureNotSupportedException {
    throw Errors.unsupported("logging");
  }

  static int versionPart(String version, int index) {
    return Integer.parseInt(version.split("\\D")[index]);
  }
}
