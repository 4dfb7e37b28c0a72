import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientInterceptors;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.MetadataUtils;
import java.io.ByteArrayInputStream;
import java.io.InputStream;
import java.util.HashMap;
import java.util.Scanner;
import java.util.StringJoiner;
import java.util.concurrent.TimeUnit;

/** Makes the calls that standard input describes; see caller in calls_test.go. */
public class Calls {
  static class Text implements MethodDescriptor.Marshaller<String> {
    public InputStream stream(String text) {
      return new ByteArrayInputStream(text.getBytes());
    }

    public String parse(InputStream in) {
      return new Scanner(in).next();
    }
  }

  static String call(Channel channel, String path, Metadata metadata) {
    var method = MethodDescriptor.newBuilder(new Text(), new Text())
        .setType(MethodDescriptor.MethodType.UNARY).setFullMethodName(path.substring(1)).build();
    channel = ClientInterceptors.intercept(channel, MetadataUtils.newAttachHeadersInterceptor(metadata));
    try {
      return ClientCalls.blockingUnaryCall(channel, method, CallOptions.DEFAULT.withDeadlineAfter(12, TimeUnit.SECONDS), "");
    } catch (StatusRuntimeException e) {
      return String.valueOf(e.getStatus().getCode().value());
    }
  }

  public static void main(String[] args) {
    var channels = new HashMap<String, Channel>();
    for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
      String[] words = lines.nextLine().split(" ");
      Channel channel = channels.computeIfAbsent(
          words[0], target -> Grpc.newChannelBuilder("xds:///" + target, InsecureChannelCredentials.create()).build());
      var results = new StringJoiner(" ");
      for (int n = 0; n < Integer.parseInt(words[2]); n++) {
        var metadata = new Metadata();
        for (int at = 3; at < words.length; at++) {
          String[] header = words[at].replace("#", String.valueOf(n)).split("=");
          metadata.put(Metadata.Key.of(header[0], Metadata.ASCII_STRING_MARSHALLER), header[1]);
        }
        results.add(call(channel, words[1], metadata));
      }
      System.out.println(results);
    }
    System.exit(0);
  }
}
