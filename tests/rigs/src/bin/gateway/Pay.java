// Deposits through the generated client until the input is closed. Each deposit is made twice.

import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.openapitools.client.ApiClient;
import org.openapitools.client.ApiException;
import org.openapitools.client.api.DefaultApi;
import org.openapitools.client.model.Balance;
import org.openapitools.client.model.Deposit;

public class Pay {
  static final long CENTS = 5_000_000_000L;
  static long failures;

  static Balance deposit(DefaultApi bank, String key) throws Exception {
    for (;; failures++) {
      try {
        return bank.postDeposit(key, new Deposit().cents(CENTS));
      } catch (ApiException error) {
        if (error.getCode() < 502 || error.getResponseBody().contains("\"handled\":\"yes\"")) {
          throw error;
        }
      }
      Thread.sleep(20);
    }
  }

  public static void main(String[] arguments) throws Exception {
    var client = new ApiClient().setRequestInterceptor(it -> it.header("Authorization", "Bearer java"));
    client.updateBaseUri(arguments[0]);
    var bank = new DefaultApi(client);
    var closed = CompletableFuture.runAsync(() -> new java.util.Scanner(System.in).hasNext());
    long paid = 0;
    while (!closed.isDone()) {
      var key = UUID.randomUUID().toString();
      paid++;
      for (var balance : new Balance[] {deposit(bank, key), deposit(bank, key)}) {
        if (balance.getNumber() != paid || balance.getTotal() != CENTS * paid) {
          throw new AssertionError("the deposit " + paid + " has " + balance);
        }
      }
    }
    System.out.printf("[%d, %d]%n", paid, failures);
  }
}
