package config

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"os"
	"path/filepath"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"supercluster/internal/base/fault"
	"supercluster/xds/resources"
)

// The copy of the configuration is a journal; see docs/internals/wire-formats.md.
const (
	journalName  = "proxy-config"
	journalMagic = "supercluster proxy 1\n"
	frameHeader  = 12
)

var errCorrupt = fault.New(fault.Invalid, "the file is corrupt, or has an unknown format")

// Saved returns the options of the run that last saved its configuration in a directory, without the token.
func Saved(dataDir string) (resources.EnvoyBootstrapOptions, bool) {
	if dataDir == "" {
		return resources.EnvoyBootstrapOptions{}, false
	}
	options, _, err := readJournal(filepath.Join(dataDir, journalName))
	return options, err == nil
}

func appendFrame(to, payload []byte) []byte {
	to = binary.BigEndian.AppendUint32(to, uint32(len(payload))) //nolint:gosec // a message has at most 2 GiB
	to = binary.BigEndian.AppendUint32(to, crc32.ChecksumIEEE(to[len(to)-4:]))
	to = binary.BigEndian.AppendUint32(to, crc32.ChecksumIEEE(payload))
	return append(to, payload...)
}

// splitFrames returns the payloads. It drops a last frame that a crash has cut short or left as zeros.
func splitFrames(data []byte) (all [][]byte, err error) {
	for len(data) >= frameHeader && len(bytes.TrimLeft(data, "\x00")) > 0 {
		if crc32.ChecksumIEEE(data[:4]) != binary.BigEndian.Uint32(data[4:]) {
			return nil, errCorrupt
		}
		end := frameHeader + int64(binary.BigEndian.Uint32(data))
		if end > int64(len(data)) {
			break
		}
		if crc32.ChecksumIEEE(data[frameHeader:end]) != binary.BigEndian.Uint32(data[8:]) {
			if end == int64(len(data)) && data[end-1] == 0 {
				break
			}
			return nil, errCorrupt
		}
		all, data = append(all, data[frameHeader:end]), data[end:]
	}
	return all, nil
}

func appendResources(to []byte, set resourceSet) ([]byte, error) {
	var batch response
	for k, r := range set {
		if r == nil {
			r = &resource{Name: k.name, Resource: &anypb.Any{TypeUrl: k.typ.URL()}}
		}
		batch.Resources = append(batch.Resources, r)
	}
	payload, err := proto.Marshal(&batch)
	return appendFrame(to, payload), err
}

func readJournal(path string) (resources.EnvoyBootstrapOptions, resourceSet, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return resources.EnvoyBootstrapOptions{}, nil, err
	}
	return parseJournal(data)
}

func parseJournal(data []byte) (options resources.EnvoyBootstrapOptions, _ resourceSet, _ error) {
	data, ok := bytes.CutPrefix(data, []byte(journalMagic))
	frames, err := splitFrames(data)
	if !ok || err != nil || len(frames) < 2 || json.Unmarshal(frames[0], &options) != nil {
		return options, nil, errCorrupt
	}
	set := resourceSet{}
	for _, frame := range frames[1:] {
		var batch response
		if proto.Unmarshal(frame, &batch) != nil {
			return options, nil, errCorrupt
		}
		for _, r := range batch.GetResources() {
			switch t, ok := resources.TypeOf(r.GetResource().GetTypeUrl()); {
			case !ok:
				return options, nil, errCorrupt
			case len(r.GetResource().GetValue()) == 0:
				delete(set, key{t, r.GetName()})
			default:
				set[key{t, r.GetName()}] = r
			}
		}
	}
	return options, set, nil
}
