// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.io.PrintWriter;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.util.Objects;
import java.util.Properties;
import java.util.logging.Logger;
import javax.sql.DataSource;
import rqlited.jdbc.client.Config;
import rqlited.jdbc.client.Errors;
import rqlited.jdbc.client.Option;

/** A source of unpooled connections. The URL holds the hosts and options. */
public final class RqlitedDataSource extends SelfWrapper implements DataSource {
  private String url;
  private String user;
  private String password;
  private int loginTimeoutSeconds;
  private PrintWriter logWriter;

  public RqlitedDataSource() {}

  public RqlitedDataSource(String url) {
    this.url = url;
  }

  /** Returns the URL without credentials, or null if none is set. */
  public String getUrl() throws SQLException {
    return url == null ? null : new Config(url, new Properties()).publicUrl();
  }

  public void setUrl(String url) {
    this.url = url;
  }

  public String getUser() {
    return user;
  }

  public void setUser(String user) {
    this.user = user;
  }

  public void setPassword(String password) {
    this.password = password;
  }

  @Override
  public Connection getConnection() throws SQLException {
    return getConnection(user, password);
  }

  @Override
  public Connection getConnection(String user, String password) throws SQLException {
    Properties login = new Properties();
    login.put(Option.USER.key, Objects.toString(user, ""));
    login.put(Option.PASSWORD.key, Objects.toString(password, ""));
    return new RqlitedConnection(new Config(url, login), loginTimeoutSeconds);
  }

  @Override
  public PrintWriter getLogWriter() {
    return logWriter;
  }

  @Override
  public void setLogWriter(PrintWriter out) {
    logWriter = out;
  }

  @Override
  public int getLoginTimeout() {
    return loginTimeoutSeconds;
  }

  @Override
  public void setLoginTimeout(int seconds) {
    loginTimeoutSeconds = seconds;
  }

  @Override
  public Logger getParentLogger() throws SQLFeatureNotSupportedException {
    throw Errors.unsupported("logging");
  }
}
