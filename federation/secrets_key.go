package federation

import (
	"bytes"
	"context"
	"crypto/sha256"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/rpc"
	"supercluster/region/record"
)

// PublishSecretsKey stores the public key for secrets in this region's document, unless it is there
// already. Nodes read the key from the stored document, so a sealed leader keeps it.
func (f *Federation) PublishSecretsKey(ctx context.Context, public []byte) error {
	_, err := f.peers.ChangeSelf(ctx, record.Writer{Actor: "federation"}, func(doc *pb.Region) error {
		doc.SecretsKey = public
		return nil
	})
	return err
}

// PublishFormerSecretsKeys stores the IDs of the earlier keys that this region still has, like PublishSecretsKey.
func (f *Federation) PublishFormerSecretsKeys(ctx context.Context, ids [][]byte) error {
	_, err := f.peers.ChangeSelf(ctx, record.Writer{Actor: "federation"}, func(doc *pb.Region) error {
		doc.FormerSecretsKeys = ids
		return nil
	})
	return err
}

// keyKnown is the response to rpc.SecretsKey if the key is the current one. Otherwise the response is empty.
var keyKnown = []byte{1}

// AskSecretsKey asks a peer whether it encrypts secrets for a public key of this region. Only the leader can ask, and only over a
// direct link.
func (f *Federation) AskSecretsKey(ctx context.Context, region [16]byte, public []byte) (bool, error) {
	sum := sha256.Sum256(public)
	body, err := f.uplinks.Ask(ctx, region, rpc.SecretsKey, sum[:])
	return bytes.Equal(body, keyKnown), err
}

// answerSecretsKey answers AskSecretsKey.
func (f *Federation) answerSecretsKey(from [16]byte, hash []byte) []byte {
	for r := range f.cfg.View().Regions() {
		if sum := sha256.Sum256(r.Region.GetSecretsKey()); r.ID == from && bytes.Equal(sum[:], hash) {
			return keyKnown
		}
	}
	return nil
}
