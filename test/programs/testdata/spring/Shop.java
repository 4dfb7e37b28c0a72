package shop;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.consul.serviceregistry.ConsulAutoServiceRegistration;

/** An application that uses Spring Cloud Consul for its configuration, registration and discovery. */
@SpringBootApplication
public class Shop {
  public static void main(String[] args) throws InterruptedException {
    var context = SpringApplication.run(Shop.class, args);
    // In a web application, the start of the web server does this.
    context.getBean(ConsulAutoServiceRegistration.class).start();
    var discovery = context.getBean(DiscoveryClient.class);
    String last = "";
    while (context.isActive()) {
      String line;
      try {
        var instances = discovery.getInstances("shop").stream().map(ServiceInstance::getUri).toList();
        line = context.getEnvironment().getProperty("greeting") + " from " + instances;
      } catch (RuntimeException e) {
        line = e.toString();
      }
      if (!line.equals(last)) {
        System.out.println(line);
      }
      last = line;
      Thread.sleep(200);
    }
  }
}
