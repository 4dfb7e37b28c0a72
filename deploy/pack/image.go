package main

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"debug/elf"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

const (
	// user is the id that images without root commonly have. It is given as a number, so that Kubernetes can verify runAsNonRoot.
	user = 65532

	indexType    = "application/vnd.oci.image.index.v1+json"
	manifestType = "application/vnd.oci.image.manifest.v1+json"
	configType   = "application/vnd.oci.image.config.v1+json"
	layerType    = "application/vnd.oci.image.layer.v1.tar+gzip"
)

// image collects the files of an OCI image layout.
type image struct {
	at              time.Time
	version, commit string
	files           []entry
}

// write packs one image, supercluster:local, with a manifest for each directory. A directory has the programs of one architecture.
func (i *image) write(w io.Writer, rootsPath string, dirs []string) error {
	roots, err := os.ReadFile(rootsPath)
	if err != nil {
		return err
	}
	i.files = []entry{{name: "blobs/", mode: 0o755}, {name: "blobs/sha256/", mode: 0o755}}
	var manifests []object
	for _, path := range dirs {
		m, err := i.manifest(path, roots)
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		manifests = append(manifests, m)
	}
	all := i.blob(indexType, index(manifests...))
	all["annotations"] = object{"org.opencontainers.image.ref.name": "local", "io.containerd.image.name": "docker.io/library/supercluster:local"}
	return writeTar(w, i.at, append(i.files,
		entry{name: "index.json", mode: 0o644, data: index(all)},
		entry{name: "oci-layout", mode: 0o644, data: encode(object{"imageLayoutVersion": "1.0.0"})}))
}

// readPrograms returns the programs in dir as files of the image, and their architecture.
func readPrograms(dir string) (programs []entry, arch string, err error) {
	for _, name := range []string{"supercluster", "supercluster-controller"} {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, "", err
		}
		head, err := elf.NewFile(bytes.NewReader(data))
		if err != nil {
			return nil, "", fmt.Errorf("%s: %w", name, err)
		}
		own := map[elf.Machine]string{elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64"}[head.Machine]
		if own == "" || head.Section(".interp") != nil || arch != "" && own != arch {
			return nil, "", fmt.Errorf("%s: an image requires static binaries, all for amd64 or all for arm64", name)
		}
		programs, arch = append(programs, entry{name: "usr/bin/" + name, mode: 0o755, data: data}), own
	}
	return programs, arch, nil
}

func (i *image) manifest(dir string, roots []byte) (object, error) {
	programs, arch, err := readPrograms(dir)
	if err != nil {
		return nil, err
	}
	var layer bytes.Buffer
	zipped, unzipped := gzip.NewWriter(&layer), sha256.New()
	if err := errors.Join(writeTar(io.MultiWriter(zipped, unzipped), i.at, append(rootFiles(roots), programs...)), zipped.Close()); err != nil {
		return nil, err
	}
	config := i.blob(configType, encode(object{
		"created": i.at, "os": "linux", "architecture": arch,
		"rootfs": object{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", unzipped.Sum(nil))}},
		"config": object{
			"User": fmt.Sprintf("%d:%d", user, user), "Entrypoint": []string{"/usr/bin/supercluster"}, "Cmd": []string{"--help"},
			"Env": []string{"PATH=/usr/bin", "HOME=/tmp"}, "WorkingDir": "/",
			"Labels": object{
				"org.opencontainers.image.title": "SuperCluster", "org.opencontainers.image.licenses": "MIT",
				"org.opencontainers.image.version": i.version, "org.opencontainers.image.revision": i.commit,
			},
		},
	}))
	m := i.blob(manifestType, encode(object{"schemaVersion": 2, "mediaType": manifestType, "config": config, "layers": []object{i.blob(layerType, layer.Bytes())}}))
	m["platform"] = object{"os": "linux", "architecture": arch}
	return m, nil
}

func rootFiles(roots []byte) (files []entry) {
	for _, dir := range []string{"etc/", "etc/ssl/", "etc/ssl/certs/", "usr/", "usr/bin/", "var/", "var/lib/"} {
		files = append(files, entry{name: dir, mode: 0o755})
	}
	return append(files,
		entry{name: "etc/passwd", mode: 0o644, data: fmt.Appendf(nil, "supercluster:x:%d:%d::/tmp:/sbin/nologin\n", user, user)},
		entry{name: "etc/group", mode: 0o644, data: fmt.Appendf(nil, "supercluster:x:%d:\n", user)},
		entry{name: "etc/ssl/certs/ca-certificates.crt", mode: 0o644, data: roots},
		entry{name: "tmp/", mode: 0o1777},
		entry{name: "var/lib/supercluster/", mode: 0o700, owner: user})
}

// blob stores data under its digest and gives its descriptor.
func (i *image) blob(mediaType string, data []byte) object {
	digest := fmt.Sprintf("%x", sha256.Sum256(data))
	i.files = append(i.files, entry{name: "blobs/sha256/" + digest, mode: 0o644, data: data})
	return object{"mediaType": mediaType, "digest": "sha256:" + digest, "size": len(data)}
}

func index(manifests ...object) []byte {
	return encode(object{"schemaVersion": 2, "mediaType": indexType, "manifests": manifests})
}

func encode(o object) []byte {
	data, _ := json.Marshal(o) // strings, numbers and times always encode
	return data
}
