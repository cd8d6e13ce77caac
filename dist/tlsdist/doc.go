// Package tlsdist implements TLS for package node; most programs should use the --tls flags of package daemon or set
// node.Config.TLS instead. It interoperates with Erlang nodes that are started with -proto_dist inet_tls.
//
// A [Config] specifies either PEM files or the TLS options file that the cluster's Erlang nodes already use,
// and [New] loads them. The TLS handshake precedes the distribution handshake, and reports errors with the
// same type, *handshake.Error.
//
// Intermediate CA certificates in certfile or cacertfile are sent along with the node's certificate.
//
// Erlang nodes behave in some ways that the SSL User's Guide omits or describes incorrectly:
//
//   - The server name (SNI) that they send is the host part of the dialed node's name, not the full name.
//   - They default to TLS 1.3 on OTP 29 and on later patch releases of OTP 27 and 28, and to TLS 1.2 before
//     that.
//   - If the client options contain fail_if_no_peer_cert, OTP 27 and 29 cannot open connections, and log
//     nothing about it.
//   - Kernel TLS ({ktls, true}) works only with TLS_AES_256_GCM_SHA384.
//
// # TLS options
//
// A Go node supports these options of ssl_dist.conf, with the following differences from Erlang. To find options that
// Erlang itself rejects, run gonode config check --tls-optfile FILE.
//
//   - certfile, keyfile, cacertfile, depth: The key can't be encrypted, and password is ignored.
//   - certs_keys: Only the first certificate is used.
//   - verify: The default is verify_peer for the client, and verify_none for the server. Verification requires cacertfile.
//   - fail_if_no_peer_cert: The default is true with verify_peer, as in OTP 26 and later.
//     It is an error to set it to true without verify_peer, unless Config.ServerOptional is set.
//   - versions: List TLS 1.3 first. With TLS 1.2, a connection from an Erlang node closes after 268 million messages.
//   - ciphers: It doesn't apply to TLS 1.3.
//   - server_name_indication: It sets the name that certificates must contain. disable accepts any name.
//   - customize_hostname_check: Wildcard certificates are accepted even without it.
//
// Options that don't affect the peer, such as log_level and buffer, are ignored. Any other option, such as ktls, is an error.
package tlsdist
