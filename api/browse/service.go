package browse

import (
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
)

// Service implements BrowseService. All exported fields are required.
type Service struct {
	pb.UnimplementedBrowseServiceServer
	Core   *core.Core
	Region core.Region
	Views  core.Views
	// SendTimeout limits how long a client may take to read one message.
	SendTimeout time.Duration
}
