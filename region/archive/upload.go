package archive

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"io"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// put uploads a stream of unknown length. It splits the stream into parts itself, because
// minio-go's PutObject sends one request to Google Cloud Storage, which then needs the length.
func (b *bucket) put(ctx context.Context, name string, r io.Reader) error {
	var part bytes.Buffer
	if err := readPart(&part, r); err != nil {
		return err
	}
	core, key := minio.Core{Client: b.client}, b.prefix+name
	if part.Len() < partSize {
		_, err := core.PutObject(ctx, b.name, key, bytes.NewReader(part.Bytes()), int64(part.Len()), contentMD5(part.Bytes()), "",
			minio.PutObjectOptions{DisableContentSha256: b.unchunked()})
		return b.fault("writing", err)
	}
	return b.multipart(ctx, key, func(id string) error { return b.putParts(ctx, key, id, &part, r) })
}

// multipart begins an upload, and aborts it if send fails.
func (b *bucket) multipart(ctx context.Context, key string, send func(id string) error) error {
	core := minio.Core{Client: b.client}
	id, err := core.NewMultipartUpload(ctx, b.name, key, minio.PutObjectOptions{})
	if err != nil {
		return b.fault("writing", err)
	}
	if err = send(id); err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanLimit)
		defer cancel()
		_ = core.AbortMultipartUpload(ctx, b.name, key, id) // otherwise the bucket's lifecycle rule does
	}
	return err
}

// copyParts copies an object that is too large for one request.
func (b *bucket) copyParts(ctx context.Context, from, to string, size int64) error {
	return b.multipart(ctx, to, func(id string) error {
		core := minio.Core{Client: b.client}
		var parts []minio.CompletePart
		for at := int64(0); at < size; at += copyPartSize {
			part, err := core.CopyObjectPart(ctx, b.name, from, b.name, to, id, len(parts)+1, at, min(copyPartSize, size-at), nil)
			if err != nil {
				return b.fault("copying", err)
			}
			parts = append(parts, part)
		}
		_, err := core.CompleteMultipartUpload(ctx, b.name, to, id, parts, minio.PutObjectOptions{})
		return b.fault("copying", err)
	})
}

// putParts uploads part and then the rest of r, and completes the upload.
func (b *bucket) putParts(ctx context.Context, key, id string, part *bytes.Buffer, r io.Reader) error {
	core := minio.Core{Client: b.client}
	var parts []minio.CompletePart
	for part.Len() > 0 {
		sent, err := core.PutObjectPart(ctx, b.name, key, id, len(parts)+1, bytes.NewReader(part.Bytes()), int64(part.Len()),
			minio.PutObjectPartOptions{Md5Base64: contentMD5(part.Bytes()), DisableContentSha256: b.unchunked()})
		if err != nil {
			return b.fault("writing", err)
		}
		parts = append(parts, minio.CompletePart{PartNumber: sent.PartNumber, ETag: sent.ETag})
		if err := readPart(part, r); err != nil {
			return err
		}
	}
	_, err := core.CompleteMultipartUpload(ctx, b.name, key, id, parts, minio.PutObjectOptions{})
	return b.fault("writing", err)
}

// unchunked reports whether uploads over plain HTTP must do without chunk signatures: Google does
// not support them, and endpointTransport cannot sign them again.
func (b *bucket) unchunked() bool {
	return s3utils.IsGoogleEndpoint(*b.client.EndpointURL()) || s3utils.IsAmazonEndpoint(*b.client.EndpointURL())
}

// readPart replaces the content of part with the next bytes of r.
func readPart(part *bytes.Buffer, r io.Reader) error {
	part.Reset()
	_, err := part.ReadFrom(io.LimitReader(r, partSize))
	return err
}

func contentMD5(data []byte) string {
	sum := md5.Sum(data)
	return base64.StdEncoding.EncodeToString(sum[:])
}
