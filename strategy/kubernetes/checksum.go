package kubernetes

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/transport"

	"gonode/strategy/internal/textfile"
)

// FilesChecksum returns a checksum of the server's address, the credentials and the certificates that Run would use, or
// an error if they are unusable. When package daemon reloads its configuration, it restarts the strategy if the checksum
// has changed. Other contexts in the kubeconfig don't affect the checksum, and neither does a token file, which Run rereads.
func (s *Strategy) FilesChecksum() (string, error) {
	kubeconfigs := append(filepath.SplitList(os.Getenv(clientcmd.RecommendedConfigPathEnvVar)), s.Kubeconfig)
	if slices.ContainsFunc(kubeconfigs, textfile.IsPipe) {
		return "", nil
	}
	var a api
	cfg, err := s.config(&a)
	if err != nil {
		return "", err
	}
	if err := loadCertificates(cfg); err != nil {
		return "", fmt.Errorf("kubernetes: can't use %s with %s: %w", cfg.Host, a.identity, err)
	}
	if cfg.BearerTokenFile != "" {
		cfg.BearerToken = ""
	}
	settings := []any{
		cfg.Host, a.namespace, cfg.TLSClientConfig,
		cfg.BearerToken, cfg.BearerTokenFile, cfg.Username, cfg.Password, cfg.Impersonate, cfg.AuthProvider, cfg.ExecProvider,
	}
	if cfg.Proxy != nil {
		proxy, _ := cfg.Proxy(new(http.Request)) // returns the kubeconfig's proxy-url for any request
		settings = append(settings, proxy.String())
	}
	text, err := json.Marshal(settings)
	if err != nil {
		return "", fmt.Errorf("kubernetes: %s: %w", a.identity, err)
	}
	return fmt.Sprintf("%x", sha256.Sum256(text)), nil
}

// loadCertificates reads the certificate and key files that cfg refers to into cfg, and checks that they are valid.
func loadCertificates(cfg *rest.Config) error {
	if err := rest.LoadTLSFiles(cfg); err != nil {
		return err
	}
	loaded := transport.TLSConfig{CAData: cfg.CAData, CertData: cfg.CertData, KeyData: cfg.KeyData}
	_, err := transport.TLSConfigFor(&transport.Config{TLS: loaded})
	return err
}
