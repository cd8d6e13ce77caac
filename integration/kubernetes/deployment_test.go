package kubernetes

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"gonode/integration/beam"
	"gonode/integration/needs"
	"gonode/strategy/kubernetes"
)

// manifests maps each kind to its object in deploy/kubernetes.
type manifests map[string]*unstructured.Unstructured

// readManifests reads the files listed in kustomization.yaml.
func readManifests(t *testing.T) manifests {
	t.Helper()
	resources := field[[]any](t, readObjects(t, "kubernetes/kustomization.yaml")[0], "resources")
	files, err := filepath.Glob("../../deploy/kubernetes/*.yaml")
	require.NoError(t, err)
	require.Len(t, files, len(resources)+1, "kustomization.yaml must list all other files")
	var names []string
	for _, name := range resources {
		names = append(names, "kubernetes/"+name.(string))
	}
	return byKind(t, names...)
}

// readFormManifests reads the manifests for using gonode to form a cluster of Erlang nodes.
func readFormManifests(t *testing.T) manifests {
	t.Helper()
	return byKind(t, "kubernetes/rbac.yaml", "form/kubernetes.yaml")
}

// readObjects parses a file in the deploy directory.
func readObjects(t *testing.T, name string) []*unstructured.Unstructured {
	t.Helper()
	text, err := os.ReadFile("../../deploy/" + name)
	require.NoError(t, err)
	return parse(t, string(text))
}

func byKind(t *testing.T, names ...string) manifests {
	t.Helper()
	all := manifests{}
	for _, name := range names {
		for _, o := range readObjects(t, name) {
			require.NotContains(t, all, o.GetKind())
			all[o.GetKind()] = o
		}
	}
	return all
}

// pod builds a Pod from the deployment's template.
func (m manifests) pod(t *testing.T) *unstructured.Unstructured {
	t.Helper()
	template := field[map[string]any](t, m["Deployment"].DeepCopy(), "spec", "template")
	pod := &unstructured.Unstructured{Object: template}
	pod.SetAPIVersion("v1")
	pod.SetKind("Pod")
	pod.SetName("gonode-0")
	return pod
}

// container returns the container in the deployment's pod template.
func (m manifests) container(t *testing.T) *unstructured.Unstructured {
	t.Helper()
	all := field[[]any](t, m["Deployment"], "spec", "template", "spec", "containers")
	require.Len(t, all, 1)
	return &unstructured.Unstructured{Object: all[0].(map[string]any)}
}

// port returns the number of the container's port with the given name.
func (m manifests) port(t *testing.T, name any) any {
	t.Helper()
	for _, p := range field[[]any](t, m.container(t), "ports") {
		if p := p.(map[string]any); p["name"] == name {
			return p["containerPort"]
		}
	}
	require.Fail(t, "the container has no such port", name)
	return nil
}

// The test checks that the manifests refer to each other correctly, and that they contain the Role that the strategy needs.
func TestManifestsAreConsistent(t *testing.T) {
	t.Parallel()
	m := readManifests(t)
	labels := field[map[string]any](t, m.pod(t), "metadata", "labels")
	require.Equal(t, labels, field[map[string]any](t, m["Service"], "spec", "selector"))
	require.Equal(t, labels, field[map[string]any](t, m["Deployment"], "spec", "selector", "matchLabels"))
	require.Equal(t, labels, field[map[string]any](t, m["PodDisruptionBudget"], "spec", "selector", "matchLabels"))
	for _, p := range field[[]any](t, m["Service"], "spec", "ports") {
		m.port(t, p.(map[string]any)["targetPort"])
	}
	require.Equal(t, "None", field[string](t, m["Service"], "spec", "clusterIP"), "nodes connect to each other, not to the service")
	require.True(
		t, field[bool](t, m["Service"], "spec", "publishNotReadyAddresses"),
		"with --min-members, nodes find each other before they are ready",
	)

	account := m["ServiceAccount"].GetName()
	require.Equal(t, account, field[string](t, m.pod(t), "spec", "serviceAccountName"))
	for _, o := range parse(t, (&kubernetes.Strategy{}).Role("", account)) {
		ours := m[o.GetKind()]
		require.Equal(t, o.GetName(), ours.GetName())
		require.Equal(t, o.Object["rules"], ours.Object["rules"])
		require.Equal(t, o.Object["roleRef"], ours.Object["roleRef"])
	}
}

// TestFormManifestsAreConsistent checks that the manifests for a cluster of Erlang nodes refer to each other correctly,
// and have no unknown fields.
func TestFormManifestsAreConsistent(t *testing.T) {
	t.Parallel()
	m := readFormManifests(t)
	for kind, object := range map[string]any{"ConfigMap": &core.ConfigMap{}, "Deployment": &apps.Deployment{}} {
		require.NoError(t, runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(m[kind].Object, object, true))
	}
	require.Equal(
		t, field[map[string]any](t, m.pod(t), "metadata", "labels"),
		field[map[string]any](t, m["Deployment"], "spec", "selector", "matchLabels"),
	)
	require.Equal(t, m["ServiceAccount"].GetName(), field[string](t, m.pod(t), "spec", "serviceAccountName"))
	volume := field[[]any](t, m.pod(t), "spec", "volumes")[0].(map[string]any)
	require.Equal(t, map[string]any{"name": m["ConfigMap"].GetName()}, volume["configMap"])
	m.port(t, field[string](t, m.container(t), "livenessProbe", "httpGet", "port"))
}

// create creates the objects in a new namespace, which enforces the Pod Security Standard "restricted". Unknown fields
// are errors.
func (m manifests) create(t *testing.T) (namespace string) {
	t.Helper()
	namespace = newNamespace(t, "pod-security.kubernetes.io/enforce: restricted")
	for _, o := range m {
		require.NoError(t, create(t, namespace, o), "%s %s", o.GetKind(), o.GetName())
	}
	return namespace
}

func create(t *testing.T, namespace string, o *unstructured.Unstructured) error {
	t.Helper()
	strict := meta.CreateOptions{FieldValidation: meta.FieldValidationStrict}
	_, err := clientFor(o.GetAPIVersion(), o.GetKind(), namespace).Create(t.Context(), o, strict)
	return err
}

// The test checks that the pods of the deployments meet the Pod Security Standard "restricted".
func TestPodsMeetPodSecurityStandard(t *testing.T) {
	needs.Kubernetes(t)
	t.Parallel()
	for name, m := range map[string]manifests{"nodes": readManifests(t), "form": readFormManifests(t)} {
		t.Run(name, func(t *testing.T) {
			ns := m.create(t)
			require.NoError(t, create(t, ns, m.pod(t)))
			root := m.pod(t)
			root.SetName("root")
			require.NoError(t, unstructured.SetNestedField(root.Object, int64(0), "spec", "securityContext", "runAsUser"))
			require.ErrorContains(t, create(t, ns, root), `violates PodSecurity "restricted`)
		})
	}
}

// The test runs gonode as the manifests describe. The node must connect to the Erlang nodes behind the same service, then
// become ready, and leave when its pod is terminated.
func TestDeployedNodeJoinsAndLeaves(t *testing.T) {
	needs.Kubernetes(t)
	releases := needs.Erlang(t)
	t.Parallel()
	m := readManifests(t)
	ns := m.create(t)
	ips := []string{"10.244.7.1", "10.244.7.2", "10.244.7.3"}
	epmds := podEPMDs(t, releases[len(releases)-1], ips)
	erlang := func(i int) *beam.Node {
		return beam.Start(t, beam.Options{Release: epmds[i].Release, Name: "gonode@" + ips[i], Cookie: "monster", EPMDPort: epmds[i].Port})
	}
	endpoints := func(ips ...string) {
		apply(t, "{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: gonode-x, namespace: %s, labels: "+
			"{kubernetes.io/service-name: gonode}}, addressType: IPv4, endpoints: [{addresses: [%s]}]}",
			ns, strings.Join(ips, "]}, {addresses: ["))
	}

	cmd := m.command(t, ns, ips[0])
	cmd.Env = append(cmd.Env, fmt.Sprintf("ERL_EPMD_PORT=%d", epmds[0].Port), "GONODE_MIN_MEMBERS=1")
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	m.probe(t, "startupProbe", ips[0], http.StatusOK)
	m.probe(t, "livenessProbe", ips[0], http.StatusOK)
	m.probe(t, "readinessProbe", ips[0], http.StatusServiceUnavailable)

	first := erlang(1)
	endpoints(ips[0], ips[1])
	awaitMember(t, first, "gonode@10.244.7.1", true)
	m.probe(t, "readinessProbe", ips[0], http.StatusOK)
	second := erlang(2)
	endpoints(ips...)
	awaitMember(t, second, "gonode@10.244.7.1", true)

	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(t, cmd.Wait())
	awaitMember(t, first, "gonode@10.244.7.1", false)
	awaitMember(t, second, "gonode@10.244.7.1", false)
}

// podEPMDs starts an epmd for each pod address. Real pods all use the same epmd port, but here the epmds share the loopback
// interface and need different ports. So that a node can use any of these ports to reach any pod's epmd, proxies on each
// pod's address forward all of them to that pod's epmd.
func podEPMDs(t *testing.T, release string, ips []string) []*beam.EPMD {
	t.Helper()
	var epmds []*beam.EPMD
	for range ips {
		epmds = append(epmds, beam.StartEPMD(t, release))
	}
	for i, ip := range ips {
		for _, e := range epmds {
			newProxy(t, fmt.Sprintf("%s:%d", ip, e.Port), fmt.Sprintf("127.0.0.1:%d", epmds[i].Port))
		}
	}
	return epmds
}

// awaitMember waits until b is connected to the named node or, if connected is false, disconnected from it.
func awaitMember(t *testing.T, b *beam.Node, name string, connected bool) {
	t.Helper()
	eventually(t, fmt.Sprintf("%s is connected to %s: %v", b.Name(), name, connected), func() bool {
		return b.Eval(t, "lists:member('"+name+"', nodes(connected))") == fmt.Sprint(connected)
	})
}

// command returns a command that runs gonode with the environment and files that it would have in a pod.
func (m manifests) command(t *testing.T, namespace, ip string) *exec.Cmd {
	t.Helper()
	account := kubernetes.DefaultServiceAccount
	require.NoError(t, os.MkdirAll(account, 0o755))
	config := t.TempDir()
	for path, text := range map[string]string{
		account + "/token":      token(t, namespace, m["ServiceAccount"].GetName()),
		account + "/ca.crt":     string(cp.Authority),
		account + "/namespace":  namespace,
		config + "/gonode.yaml": field[string](t, m["ConfigMap"], "data", "gonode.yaml"),
	} {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	cmd := exec.Command(command(t), "run") // the image's default command
	server, err := url.Parse(cp.URL)
	require.NoError(t, err)
	cmd.Env = append(
		m.environment(t, ip), "GONODE_CONFIG="+config+"/gonode.yaml", "KUBERNETES_SERVICE_HOST="+server.Hostname(), "KUBERNETES_SERVICE_PORT="+server.Port(),
	)
	return cmd
}

// environment returns the variables that are set by the image and the deployment.
func (m manifests) environment(t *testing.T, ip string) []string {
	t.Helper()
	dockerfile, err := os.ReadFile("../../deploy/Dockerfile")
	require.NoError(t, err)
	env := strings.Fields(string(regexp.MustCompile(`(?m)^ENV (.*)$`).FindSubmatch(dockerfile)[1]))
	for _, e := range field[[]any](t, m.container(t), "env") {
		v := &unstructured.Unstructured{Object: e.(map[string]any)}
		var value string
		switch name := field[string](t, v, "name"); name {
		case "POD_IP":
			require.Equal(t, "status.podIP", field[string](t, v, "valueFrom", "fieldRef", "fieldPath"))
			value = ip
		case "GONODE_COOKIE":
			require.Equal(t, "gonode-cookie", field[string](t, v, "valueFrom", "secretKeyRef", "name"))
			value = "monster"
		default:
			value = strings.ReplaceAll(field[string](t, v, "value"), "$(POD_IP)", ip)
		}
		env = append(env, field[string](t, v, "name")+"="+value)
	}
	return env
}

// probe waits until one of the deployment's probes returns the given HTTP status.
func (m manifests) probe(t *testing.T, name, ip string, status int) {
	t.Helper()
	get := field[map[string]any](t, m.container(t), name, "httpGet")
	address := fmt.Sprintf("http://%s:%v%s", ip, m.port(t, get["port"]), get["path"])
	client := http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	eventually(t, fmt.Sprintf("the %s at %s is answered with %d", name, address, status), func() bool {
		answer, err := client.Get(address)
		if err != nil {
			return false
		}
		_, _ = io.Copy(io.Discard, answer.Body)
		answer.Body.Close()
		return answer.StatusCode == status
	})
}
