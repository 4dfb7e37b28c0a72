package config

import "time"

// Timeline configures the record of the past of services. MaxSize is in bytes.
type Timeline struct {
	Enabled   bool
	Retention time.Duration
	MaxSize   int64
}

func timelineFields() []Field {
	return []Field{
		boolean("timeline.enabled", "timeline-enabled", "Record the changes of services, for the timeline command and lookup --at.", func(s *Server) *bool { return &s.Timeline.Enabled }),
		duration("timeline.retention", "timeline-retention", "How long the timeline is kept, unless timeline.max-size is reached first.", func(s *Server) *time.Duration { return &s.Timeline.Retention }),
		size("timeline.max-size", "timeline-max-size", "Total size of the timeline files above which the oldest are deleted.", func(s *Server) *int64 { return &s.Timeline.MaxSize }),
	}
}

func (c *checker) timeline() {
	t := &c.server.Timeline
	if t.Retention < time.Second || t.Retention > 365*24*time.Hour {
		c.problem("timeline.retention", "%v is not between 1s and 8760h; to record nothing, set timeline.enabled to false", t.Retention)
	}
	if t.MaxSize < 1_000_000 {
		c.problem("timeline.max-size", "%s is less than 1MB", sizeText(t.MaxSize))
	}
}
