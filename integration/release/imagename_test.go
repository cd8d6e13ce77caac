package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckImageAcceptsOnlyWhatCanBePushed(t *testing.T) {
	for _, name := range []string{"", localImage, image, "Images.example:5000/a__b/c--d.e", "localhost:5000/gonode"} {
		require.NoError(t, checkImage(name), name)
	}
	for name, want := range map[string]string{
		"images.example/Acme/gonode":       "use images.example/acme/gonode",
		"acme/gonode":                      "host of a registry",
		"images.example":                   "host of a registry",
		"https://images.example/gonode":    "host of a registry",
		"images.example/gonode:0.1.0":      "no tag",
		"images.example/gonode@sha256:abc": "invalid part",
		"images.example/gonode/":           "invalid part",
		"images.example/-gonode":           "invalid part",
	} {
		require.ErrorContains(t, checkImage(name), want, name)
	}
}

func TestInvalidImageIsRefusedBeforeAnythingIsWritten(t *testing.T) {
	t.Chdir(t.TempDir()) // any later step would fail with another error, because there is no checkout
	r := release{module: address, version: "v0.1.0", image: "acme/gonode", stderr: t.Output()}
	require.ErrorContains(t, r.addressCheckout(t.Context()), "host of a registry")
	require.ErrorContains(t, r.make(t.Context()), "host of a registry")
}
