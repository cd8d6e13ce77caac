// A Java node for the tests, written with Jinterface. It does the same as peer.c, but Jinterface replies to pings, and
// drops the messages for other processes than "echo".
//
//	java Peer ALIVE COOKIE

import com.ericsson.otp.erlang.*;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.Scanner;

public class Peer {
    public static void main(String[] args) throws IOException {
        OtpMbox echo = new OtpNode(args[0] + "@127.0.0.1", args[1], new Loopback()).createMbox("echo");
        new Thread(() -> serve(echo)).start();
        System.out.println("ready");
        OtpErlangList options = new OtpErlangList(new OtpErlangObject[] {atom("replay"), tuple(atom("node_type"), atom("all"))});
        for (Scanner input = new Scanner(System.in); input.hasNext(); ) {
            echo.send("cluster_events", input.next(), tuple(atom("subscribe"), echo.self(), options));
        }
        System.exit(0);
    }

    static void serve(OtpMbox echo) {
        try {
            while (true) {
                OtpErlangObject message = echo.receive();
                if (message instanceof OtpErlangTuple call && atom("$gen_call").equals(call.elementAt(0))) {
                    OtpErlangTuple from = (OtpErlangTuple) call.elementAt(1);
                    echo.send((OtpErlangPid) from.elementAt(0), tuple(from.elementAt(1), call.elementAt(2)));
                } else {
                    System.out.println("echo got " + message);
                }
            }
        } catch (OtpErlangException e) {
            e.printStackTrace();
            System.exit(1);
        }
    }

    static OtpErlangAtom atom(String name) {
        return new OtpErlangAtom(name);
    }

    static OtpErlangTuple tuple(OtpErlangObject... elements) {
        return new OtpErlangTuple(elements);
    }

    // Loopback listens only on this host.
    static class Loopback extends OtpSocketTransportFactory {
        @Override
        public OtpServerTransport createServerTransport(int port) throws IOException {
            ServerSocket listener = new ServerSocket(port, 64, InetAddress.getByName("127.0.0.1"));
            return new OtpServerTransport() {
                public int getLocalPort() {
                    return listener.getLocalPort();
                }

                public OtpTransport accept() throws IOException {
                    return new OtpSocketTransport(listener.accept());
                }

                public void close() throws IOException {
                    listener.close();
                }
            };
        }
    }
}
