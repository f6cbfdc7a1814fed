package example;

import jakarta.persistence.EntityManager;
import java.util.stream.IntStream;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.transaction.annotation.Transactional;

/** Opens two accounts, and makes 40 concurrent transfers between them. */
@SpringBootApplication
public class Bank {
  private final EntityManager entities;

  public Bank(EntityManager entities) {
    this.entities = entities;
  }

  @Transactional
  public long open(long balance) {
    Account account = new Account();
    account.balance = balance;
    entities.persist(account);
    return account.id;
  }

  @Transactional
  public void transfer(long from, long to, long amount) {
    entities.find(Account.class, from).balance -= amount;
    entities.find(Account.class, to).balance += amount;
  }

  @Transactional(readOnly = true)
  public long balance(long id) {
    return entities.find(Account.class, id).balance;
  }

  public static void main(String[] args) {
    try (var context = SpringApplication.run(Bank.class, args)) {
      Bank bank = context.getBean(Bank.class);
      long from = bank.open(100);
      long to = bank.open(0);
      IntStream.range(0, 40).parallel().forEach(i -> bank.transfer(from, to, 1));
      System.out.println("balances: " + bank.balance(from) + " and " + bank.balance(to));
    }
  }
}
