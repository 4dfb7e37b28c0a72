package registry

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"strings"
	"time"

	"filippo.io/age"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/valid"
)

// Defaults and limits of backup schedules.
const (
	defaultBackupEvery  = 24 * time.Hour
	maxBackupEvery      = 31 * 24 * time.Hour
	defaultChangesEvery = time.Minute
	defaultBackupsKept  = 7
	maxBackupsKept      = 1000
	maxRecipients       = 32
	// maxChangeFiles bounds the files that a schedule keeps, since the leader and a restore list all of them.
	maxChangeFiles = 200_000
)

// bucketURL has no room for a user, a password or a query, so credentials cannot get into the record.
const bucketURL = `^s3://[a-z0-9][a-z0-9.-]{1,61}[a-z0-9](/[A-Za-z0-9_-][A-Za-z0-9._-]*)*/?$`

func backupScheduleKind() Kind {
	validate := func(m *pb.BackupSchedule) error {
		_, err := normalBackupSchedule(proto.Clone(m))
		return err
	}
	at := func(*View, NamespaceKey) (record.Key, error) { return BackupScheduleKey(""), nil }
	return Kind{
		Words{"backup schedule", "backup schedule", "backup schedules", nil},
		[]access.Verb{access.VerbPut, access.VerbGet, access.VerbList, access.VerbDelete},
		Shown{},
		document[*pb.BackupSchedule]{"ResourceService/PutResource", (*pb.BackupSchedule).GetName, validate, false},
		Watch{pb.Kind_KIND_BACKUP_SCHEDULE, record.KindBackupSchedule, nil},
		Resource{valid.Label, normalBackupSchedule, putBackupSchedule, nil, &apart{inRegion, at, "", removeBackupSchedule}},
		nil,
	}
}

// BackupScheduleKey returns the key of a schedule.
func BackupScheduleKey(name string) record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindBackupSchedule, Scope: record.ScopeRegion, Name: name}
}

func normalBackupSchedule(m proto.Message) (proto.Message, error) {
	s := m.(*pb.BackupSchedule)
	s.Meta = nil
	s.Every = cmp.Or(s.Every, durationpb.New(defaultBackupEvery))
	s.ChangesEvery = cmp.Or(s.ChangesEvery, durationpb.New(defaultChangesEvery))
	s.Keep = cmp.Or(s.Keep, defaultBackupsKept)
	if s.GetPlaintext() && len(s.GetRecipients()) > 0 {
		return s, fault.Field("backup_schedule.plaintext", "cannot be used with recipients")
	}
	return s, cmp.Or(valid.Label("backup_schedule.name", s.GetName()), validBackupTarget(s), validBackupTimes(s), validRecipients(s.GetRecipients()))
}

// KeepRetention rejects a schedule whose omissions would delete backups that the stored one keeps.
func KeepRetention(stored, s *pb.BackupSchedule) error {
	const loss = "is omitted, so the write would delete older backups"
	switch every := stored.GetEvery().AsDuration(); {
	case s.GetKeep() == 0 && stored.GetKeep() > defaultBackupsKept:
		return fault.Field("backup_schedule.keep", loss).
			WithHint("add `keep: %d`; if the default is intended, add `keep: %d`", stored.GetKeep(), defaultBackupsKept)
	case s.GetEvery() == nil && every > defaultBackupEvery:
		return fault.Field("backup_schedule.every", loss).WithHint("add `every: %s`; if the default is intended, add `every: 24h`", every)
	}
	return nil
}

// validBackupTarget never repeats the target in an error, since it may contain a password.
func validBackupTarget(s *pb.BackupSchedule) error {
	switch {
	case !path.IsAbs(s.GetTo()) && !regexp.MustCompile(bucketURL).MatchString(s.GetTo()):
		return fault.Field("backup_schedule.to", "must be an absolute directory path or s3://BUCKET/PREFIX").
			WithHint("set the S3 endpoint and credentials in each node's environment or in its backup.credentials file")
	case path.IsAbs(s.GetTo()) && s.GetProfile() != "":
		return fault.Field("backup_schedule.profile", "is only valid for a bucket, but the destination is a directory")
	}
	return cmp.Or(valid.Text("backup_schedule.to", s.GetTo(), 512), valid.Text("backup_schedule.profile", s.GetProfile(), 63))
}

func validBackupTimes(s *pb.BackupSchedule) error {
	every, changes := s.GetEvery().AsDuration(), s.GetChangesEvery().AsDuration()
	switch {
	case every < time.Second || every > maxBackupEvery:
		return fault.Field("backup_schedule.every", "is %s, but must be between 1s and %s", every, maxBackupEvery)
	case s.GetKeep() > maxBackupsKept:
		return fault.Field("backup_schedule.keep", "is %d; the limit is %d", s.GetKeep(), maxBackupsKept)
	case changes == 0:
		return nil
	case changes < time.Second || changes > time.Hour:
		return fault.Field("backup_schedule.changes_every", "is %s, but must be between 1s and 1h, or 0s for full backups only", changes)
	}
	if files := int64(every/changes) * int64(s.GetKeep()); files > maxChangeFiles {
		return fault.Field("backup_schedule.changes_every", "would keep up to %d change files; the limit is %d", files, maxChangeFiles).
			WithHint("increase changes_every, or decrease every or keep")
	}
	return nil
}

// validRecipients never repeats a key in an error, since it may be a private one.
func validRecipients(all []string) error {
	if len(all) > maxRecipients {
		return fault.Field("backup_schedule.recipients", "has %d recipients; the limit is %d", len(all), maxRecipients)
	}
	const postQuantum = "age1pq1"
	for i, key := range all {
		field := fmt.Sprintf("backup_schedule.recipients[%d]", i)
		//lint:ignore SA1019 Released configurations have X25519 recipients, which its successor rejects.
		if _, err := age.ParseRecipients(strings.NewReader(key)); err != nil || strings.Contains(key, "\n") {
			return fault.Field(field, "is not a valid age public key").WithHint("%s", recipientHint(key))
		}
		if strings.HasPrefix(key, postQuantum) != strings.HasPrefix(all[0], postQuantum) {
			return fault.Field(field, "age does not support mixing post-quantum keys with other keys")
		}
	}
	return nil
}

// recipientHint names the flaw of a text that is not a public key.
func recipientHint(key string) string {
	foreign := strings.IndexFunc(key, func(r rune) bool { return r <= ' ' || r > '~' || r == ',' })
	switch {
	case strings.Contains(strings.ToUpper(key), "AGE-SECRET-KEY-"):
		return "this is a private key; specify the public key, which starts with age1"
	case strings.Contains(key, "age1") && foreign >= 0:
		return fmt.Sprintf("the value contains %#U; each list element must be exactly one key", []rune(key[foreign:])[0])
	case strings.HasPrefix(key, "age1"):
		return "the key is truncated or mistyped, or requires a plugin"
	default:
		return "a public key starts with age1; create one with `supercluster backup keygen` or `age-keygen`"
	}
}

func putBackupSchedule(_ *View, m proto.Message, c Condition, w Write) (record.Op, proto.Message, error) {
	s, err := normalBackupSchedule(proto.Clone(m))
	if err != nil {
		return record.Op{}, nil, err
	}
	op, err := w.describe(BackupScheduleKey(s.(*pb.BackupSchedule).GetName()), 0, s, c)
	return op, s, err
}

func removeBackupSchedule(_ *View, ref Ref, w Write) (record.Op, error) {
	return w.txn(0, record.ShardSystem, nil, []record.TxnOp{remove(BackupScheduleKey(ref.Name))}, nil), nil
}
