// Package tlsdist implements TLS for package node; most programs should use the --tls flags of package daemon or set
// node.Config.TLS instead. It interoperates with Erlang nodes that are started with -proto_dist inet_tls.
//
// A [Config] specifies either PEM files or the TLS options file that the cluster's Erlang nodes already use,
// and [New] loads them. The TLS handshake precedes the distribution handshake, and reports errors with the
// same type, *handshake.Error.
//
// docs/reference.md lists the supported options of an options file. Intermediate CA certificates in certfile or cacertfile
// are sent along with the node's certificate.
//
// Erlang nodes behave in some ways that the SSL User's Guide omits or describes incorrectly:
//
//   - The server name (SNI) that they send is the host part of the dialed node's name, not the full name.
//   - They default to TLS 1.3 on OTP 29 and on later patch releases of OTP 27 and 28, and to TLS 1.2 before
//     that.
//   - If the client options contain fail_if_no_peer_cert, OTP 27 and 29 cannot open connections, and log
//     nothing about it.
//   - Kernel TLS ({ktls, true}) works only with TLS_AES_256_GCM_SHA384.
package tlsdist
