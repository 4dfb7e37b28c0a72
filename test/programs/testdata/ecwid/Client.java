import com.ecwid.consul.ConsulException;
import com.ecwid.consul.v1.ConsulClient;
import com.ecwid.consul.v1.QueryParams;
import com.ecwid.consul.v1.agent.model.NewService;
import com.ecwid.consul.v1.catalog.CatalogServicesRequest;
import com.ecwid.consul.v1.health.HealthServicesRequest;
import com.ecwid.consul.v1.kv.model.PutParams;
import com.ecwid.consul.v1.session.model.NewSession;
import java.net.URI;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** Tries Ecwid's Consul client. testConsulClient describes the steps. The library sends the token as a query parameter. */
public class Client {
  static final String TOKEN = System.getenv("CONSUL_HTTP_TOKEN");
  static final URI ADDRESS = URI.create(System.getenv("CONSUL_HTTP_ADDR"));
  static final ConsulClient consul = new ConsulClient("https://" + ADDRESS.getHost(), ADDRESS.getPort());

  static void same(Object got, Object want) {
    if (!Objects.equals(got, want)) {
      throw new AssertionError("got " + got + ", want " + want);
    }
  }

  static List<String> passing() {
    var request = HealthServicesRequest.newBuilder().setPassing(true).setTag("v1").setToken(TOKEN).build();
    return consul.getHealthServices("shop", request).getValue().stream()
        .map(entry -> entry.getService().getId() + " " + entry.getService().getMeta())
        .toList();
  }

  static void register() {
    var check = new NewService.Check();
    check.setTtl("1h");
    var service = new NewService();
    service.setName("shop");
    service.setId("shop:8080");
    service.setAddress("127.0.0.1");
    service.setPort(8080);
    service.setTags(List.of("v1"));
    service.setMeta(Map.of("secure", "false"));
    service.setCheck(check);
    consul.agentServiceRegister(service, TOKEN);
    same(passing(), List.of());
    var services = consul.getCatalogServices(CatalogServicesRequest.newBuilder().setToken(TOKEN).build());
    same(services.getValue(), Map.of("consul", List.of(), "shop", List.of("v1")));
    same(services.isConsulKnownLeader(), true);
  }

  static String createSession() {
    return consul.sessionCreate(new NewSession(), QueryParams.DEFAULT, TOKEN).getValue();
  }

  static boolean acquire(String session) {
    var params = new PutParams();
    params.setAcquireSession(session);
    return consul.setKVValue("locks/shop", "", TOKEN, params).getValue();
  }

  public static void main(String[] args) throws InterruptedException {
    same(consul.getStatusPeers().getValue().size(), 3);
    same(consul.getAgentSelf(TOKEN).getValue().getConfig().getDatacenter(), "dc1");
    same(consul.getKVValue("missing", TOKEN).getValue(), null);
    register();
    String holder = createSession();
    String rival = createSession();
    same(acquire(holder), true);
    for (long index = 0; ; ) {
      try {
        var step = consul.getKVValue("step", TOKEN, new QueryParams(300, index));
        if (step.getValue() != null) {
          String name = step.getValue().getDecodedValue();
          if (name.equals("end")) {
            break;
          }
          same(acquire(rival), false);
          consul.agentCheckPass("service:shop:8080", name, TOKEN);
          same(passing(), List.of("shop:8080 {secure=false}"));
          consul.setKVValue("done", name, TOKEN, null);
        }
        index = step.getConsulIndex();
      } catch (ConsulException e) {
        System.out.println("retrying after " + e);
        Thread.sleep(200);
      }
    }
    consul.sessionDestroy(holder, QueryParams.DEFAULT, TOKEN);
    same(consul.getKVValue("locks/shop", TOKEN).getValue().getSession(), null);
    consul.agentServiceDeregister("shop:8080", TOKEN);
  }
}
