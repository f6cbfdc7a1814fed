// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import jakarta.persistence.Entity;
import jakarta.persistence.EntityManagerFactory;
import jakarta.persistence.Id;
import jakarta.persistence.LockModeType;
import jakarta.persistence.PersistenceException;
import java.util.Map;
import org.hibernate.jpa.HibernatePersistenceConfiguration;

/** Increments a locked row until it is killed, for tests/clients/test_workers.py. */
public final class HibernateCounter {
  @Entity(name = "counters")
  static class Counter {
    @Id long id;
    long n;
  }

  private HibernateCounter() {}

  static EntityManagerFactory open(String url, Map<String, ?> settings) {
    return new HibernatePersistenceConfiguration("counters")
        .managedClass(Counter.class)
        .jdbcUrl(url)
        .properties(settings)
        .createEntityManagerFactory();
  }

  public static void main(String[] arguments) {
    EntityManagerFactory factory = open("jdbc:" + arguments[0], Map.of());
    while (true) {
      try {
        long n =
            factory.callInTransaction(
                entities -> ++entities.find(Counter.class, 1, LockModeType.PESSIMISTIC_WRITE).n);
        System.out.println("done " + n);
      } catch (PersistenceException e) {
        System.out.println("aborted " + e + ": " + e.getCause());
      }
    }
  }
}
