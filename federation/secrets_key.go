package federation

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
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
