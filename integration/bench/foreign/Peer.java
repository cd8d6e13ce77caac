// The Java node that gonode/integration/bench measures, written with Jinterface. It has bench_echo and the services of
// gonode_bench.erl. It prints "ready" when it has started, and ends when its standard input is closed.
//
//	java Peer ALIVE COOKIE

import com.ericsson.otp.erlang.*;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.function.UnaryOperator;

public class Peer {
    static final OtpErlangAtom OK = new OtpErlangAtom("ok");
    static final OtpErlangAtom SCORE = new OtpErlangAtom("score");

    interface Handler {
        void handle(OtpMbox box, OtpErlangTuple message);
    }

    public static void main(String[] args) throws IOException {
        OtpNode node = new OtpNode(args[0] + "@127.0.0.1", args[1], new Loopback());
        spawn(node, "bench_echo", (box, message) -> box.send((OtpErlangPid) message.elementAt(0), message.elementAt(1)));
        spawn(node, "bench_service", service(request -> request));
        spawn(node, "bench_raise", service(Peer::raise));
        System.out.println("ready");
        System.in.readAllBytes();
        System.exit(0);
    }

    // spawn starts a thread that handles the messages to a name.
    static void spawn(OtpNode node, String name, Handler handler) {
        OtpMbox box = node.createMbox(name);
        new Thread(() -> {
            try {
                while (true) {
                    handler.handle(box, (OtpErlangTuple) box.receive());
                }
            } catch (Exception e) {
                e.printStackTrace();
                System.exit(1);
            }
        }).start();
    }

    // service answers {'$gen_call', {From, Tag}, Request} with {Tag, {ok, Result}}.
    static Handler service(UnaryOperator<OtpErlangObject> function) {
        return (box, call) -> {
            OtpErlangTuple from = (OtpErlangTuple) call.elementAt(1);
            box.send((OtpErlangPid) from.elementAt(0), pair(from.elementAt(1), pair(OK, function.apply(call.elementAt(2)))));
        };
    }

    static OtpErlangTuple pair(OtpErlangObject first, OtpErlangObject second) {
        return new OtpErlangTuple(new OtpErlangObject[] {first, second});
    }

    // raise adds a point to the score of each map in a list.
    static OtpErlangObject raise(OtpErlangObject users) {
        for (OtpErlangObject element : (OtpErlangList) users) {
            OtpErlangMap user = (OtpErlangMap) element;
            user.put(SCORE, new OtpErlangDouble(((OtpErlangDouble) user.get(SCORE)).doubleValue() + 1));
        }
        return users;
    }

    // Loopback listens only on this host.
    static class Loopback extends OtpSocketTransportFactory {
        @Override
        public OtpServerTransport createServerTransport(int port) throws IOException {
            ServerSocket listener = new ServerSocket(port, 1, InetAddress.getByName("127.0.0.1"));
            return new OtpServerTransport() {
                public int getLocalPort() {
                    return listener.getLocalPort();
                }

                public OtpTransport accept() throws IOException {
                    Socket socket = listener.accept();
                    socket.setTcpNoDelay(true);
                    return new OtpSocketTransport(socket);
                }

                public void close() throws IOException {
                    listener.close();
                }
            };
        }
    }
}
