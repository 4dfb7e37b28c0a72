package auth

import (
	"errors"

	"go.yaml.in/yaml/v4"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
)

// secretsFile is the file of --secrets. Values are taken as written, also if they look like numbers.
type secretsFile struct {
	SessionKeys []string `yaml:"session_keys"`
	Clients     []struct {
		Tenant string `yaml:"tenant"`
		Issuer string `yaml:"issuer"`
		ID     string `yaml:"client_id"`
		Secret string `yaml:"secret"`
	} `yaml:"clients"`
}

// readSecretsFile parses the file. The parser's messages are not passed on, since they quote it.
func readSecretsFile(data []byte) (file secretsFile, err error) {
	wrong := func(format string, args ...any) error {
		return fault.Field("--secrets", format, args...).
			WithHint(`write session_keys: ["KEY"] and clients: [{issuer: URL, client_id: "ID", secret: "SECRET"}]`)
	}
	if flaw := syntax.Flaw(data); flaw != nil {
		return file, fault.Field("--secrets", "is not a valid YAML file with session_keys: %v", flaw)
	}
	documents, err := syntax.Documents("", data)
	if len(documents) > 1 {
		return file, wrong("contains %d documents instead of one", len(documents))
	}
	if len(documents) == 1 {
		var fields *yaml.LoadErrors
		if err = documents[0].Load(&file, yaml.WithKnownFields()); errors.As(err, &fields) && len(fields.Errors) > 0 {
			return file, wrong("line %d has an unknown field or a value of the wrong type", fields.Errors[0].Mark.Line)
		}
	}
	if err != nil || len(file.SessionKeys) == 0 {
		return file, wrong("is not a valid YAML file with session_keys")
	}
	return file, nil
}
