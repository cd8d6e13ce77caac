package main

import (
	"context"
	"embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"gonode/integration/beam"
)

//go:embed *.erl foreign
var sources embed.FS

// build fills dir with the programs and files that the nodes need.
func build(ctx context.Context, lab *beam.Lab, o options, dir string) error {
	bin, err := lab.Programs(o.release)
	if err != nil {
		return err
	}
	if err := os.CopyFS(dir, sources); err != nil {
		return err
	}
	if _, err := run(ctx, dir, filepath.Join(bin, "erlc"), "-Werror", "gonode_bench.erl", "gonode_bench_codec.erl",
		"gonode_bench_download.erl", "gonode_bench_outgoing.erl", "gonode_bench_pubsub.erl"); err != nil {
		return err
	}
	const peers = "gonode/integration/bench/"
	if _, err := run(ctx, "", "go", "build", "-buildvcs=false", "-o", dir, peers+"peer", peers+"grpc"); err != nil {
		return err
	}
	if err := buildForeign(ctx, lab, o, dir); err != nil {
		return err
	}
	if slices.ContainsFunc(o.peers, usesTLS) {
		return writeTLS(ctx, dir)
	}
	return nil
}

// buildForeign compiles the C and Java nodes, if they were requested.
func buildForeign(ctx context.Context, lab *beam.Lab, o options, dir string) error {
	if !o.compares("c") && !o.compares("java") {
		return nil
	}
	usr, err := lab.Foreign()
	if err != nil {
		return err
	}
	if o.compares("c") {
		_, err = run(ctx, dir, "gcc", "-O2", "-o", "cpeer", "foreign/peer.c", "-I"+usr+"/include", "-L"+usr+"/lib", "-lei",
			"-lpthread")
	}
	if err == nil && o.compares("java") {
		_, err = run(ctx, dir, "javac", "-d", ".", "-cp", usr+jinterface, "foreign/Peer.java")
	}
	return err
}

// jinterface is the path of the Jinterface library, relative to the directory that Lab.Foreign returns.
const jinterface = "/share/java/OtpErlang.jar"

// writeTLS writes a certificate, and the file ssl_dist.conf with the TLS options of all nodes. The nodes don't verify
// the certificate, since verification affects only the speed of the handshake.
func writeTLS(ctx context.Context, dir string) error {
	goroot, err := run(ctx, dir, "go", "env", "GOROOT")
	if err != nil {
		return err
	}
	generate := filepath.Join(goroot, "src/crypto/tls/generate_cert.go")
	if _, err := run(ctx, dir, "go", "run", generate, "-ecdsa-curve", "P256", "-host", "127.0.0.1"); err != nil {
		return err
	}
	options := fmt.Sprintf("[{server, [{certfile, %q}, {keyfile, %q}]}, {client, [{verify, verify_none}]}].\n",
		filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
	return os.WriteFile(filepath.Join(dir, "ssl_dist.conf"), []byte(options), 0o600)
}

// run runs a program in dir and returns its output.
func run(ctx context.Context, dir, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}
