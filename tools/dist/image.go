package main

import (
	"archive/tar"
	"bytes"
	"encoding/pem"
	"errors"
	"io"
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// nobody is the user that the image runs as: the number that distroless images use for "nonroot".
const nobody = "65532:65532"

// rootsFile is the first place where Go's crypto/x509 looks for the system's root certificates.
const rootsFile = "etc/ssl/certs/ca-certificates.crt"

// docDir has the licences, and in the packages the manual.
const docDir = "usr/share/doc/millrace/"

// imageVariables is the environment of a container that sets none itself. The broker lets a configuration file replace
// these defaults, unlike the variables that a user sets.
var imageVariables = []string{"MILLRACE_IMAGE_DATA_DIR=/data", "MILLRACE_IMAGE_BIND_ADDR=0.0.0.0", "PATH=/usr/bin"}

// image writes one archive in OCI layout with an image for each architecture, which podman, skopeo, containerd and
// docker load. It holds the static binary, its licences, the public root certificates and empty directories for volumes.
func (r *release) image() error {
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	for _, arch := range r.archs() {
		img, err := r.imageFor(arch)
		if err != nil {
			return err
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{
			Add:        img,
			Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch}},
		})
	}
	dir, err := os.MkdirTemp("", "millrace-image")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	top, err := layout.Write(dir, mutate.IndexMediaType(empty.Index, types.OCIImageIndex))
	if err != nil {
		return err
	}
	// The name by which `podman load` and `ctr image import` know it.
	name := map[string]string{
		"org.opencontainers.image.ref.name": r.version,
		"io.containerd.image.name":          "docker.io/library/millrace:" + r.version,
	}
	if err := top.AppendIndex(index, layout.WithAnnotations(name)); err != nil {
		return err
	}
	return r.create("millrace-"+r.version+"-image.tar", func(w io.Writer) error {
		t := tarWriter{tar.NewWriter(w), r.time}
		return errors.Join(t.tree("", dir, "."), t.Close())
	})
}

func (r *release) imageFor(arch string) (v1.Image, error) {
	var content bytes.Buffer
	t := tarWriter{tar.NewWriter(&content), r.time}
	if err := errors.Join(
		t.file("usr/bin/millrace", r.bins[arch], 0o755),
		t.file(docDir+"LICENSE", filepath.Join(r.root, "LICENSE"), 0o644),
		t.file(docDir+licensesName, r.licenses[arch], 0o644),
		t.roots(), t.volumes(), t.Close(),
	); err != nil {
		return nil, err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(content.Bytes())), nil
	}, tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	img := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	if img, err = mutate.AppendLayers(img, layer); err != nil {
		return nil, err
	}
	config := v1.ConfigFile{
		OS: "linux", Architecture: arch, Created: v1.Time{Time: r.time},
		Config: v1.Config{
			User:         nobody,
			WorkingDir:   "/data",
			Entrypoint:   []string{"/usr/bin/millrace"},
			Env:          imageVariables,
			Volumes:      map[string]struct{}{"/data": {}},
			ExposedPorts: map[string]struct{}{"9092/tcp": {}},
			StopSignal:   "SIGTERM",
			Labels: map[string]string{
				"org.opencontainers.image.title":    "Millrace",
				"org.opencontainers.image.version":  r.version,
				"org.opencontainers.image.licenses": "Apache-2.0",
			},
		},
	}
	old, err := img.ConfigFile()
	if err != nil {
		return nil, err
	}
	config.RootFS, config.History = old.RootFS, old.History
	return mutate.ConfigFile(img, &config)
}

// volumeDirs are where volumes are mounted: this image's place, and those of Bitnami's, Confluent's and Apache's images. A new volume
// gets the owner of the directory that it covers.
var volumeDirs = []string{"data/", "bitnami/", "bitnami/kafka/", "var/lib/kafka/", "var/lib/kafka/data/"}

// volumes writes volumeDirs. Another user, whose log.dirs is elsewhere, must be able to see that they have no records.
func (t tarWriter) volumes() error {
	for _, name := range volumeDirs {
		if err := t.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: name, Mode: 0o751, Uid: 65532, Gid: 65532, ModTime: t.time}); err != nil {
			return err
		}
	}
	return nil
}

// roots writes Mozilla's root certificates, in the version that go.mod names. It leaves out the roots that Mozilla trusts
// only for certificates issued before some date, because a PEM file cannot state that limit.
func (t tarWriter) roots() error {
	var text []byte
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	if err := t.WriteHeader(&tar.Header{Name: rootsFile, Mode: 0o644, Size: int64(len(text)), ModTime: t.time, Format: tar.FormatPAX}); err != nil {
		return err
	}
	_, err := t.Write(text)
	return err
}
