package demo

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"supercluster/proxy"
	"supercluster/xds/resources"
)

// runBuiltin runs a proxy of the first region in this process, with its log in NAME.log. It returns nil if ctx ended it.
func runBuiltin(ctx context.Context, cfg Config, name string, options resources.EnvoyBootstrapOptions) error {
	log, err := os.Create(filepath.Join(cfg.Dir, name+".log"))
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	options.Servers, options.Region = []string{cfg.Regions[0].GRPC}, cfg.Regions[0].Name
	err = proxy.Run(ctx, proxy.Config{
		Source:  proxy.Source{Version: cfg.Version, Bootstrap: options},
		Sidecar: proxy.Sidecar{CallLog: filepath.Join(cfg.Dir, name+"-calls.log")},
		Log:     slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	switch {
	case ctx.Err() != nil:
		return nil
	case err == nil:
		return fmt.Errorf("another process has taken over the proxy %s", options.ID)
	}
	return fmt.Errorf("the built-in proxy failed: %w", err)
}
