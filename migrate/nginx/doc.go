// Package nginx converts NGINX configuration files into gateway resources, and gives every directive a verdict.
//
// An import reads the files and nothing else: it contacts no server and resolves no name. A rule that restricts
// access and cannot be converted closes its routes. Import is safe for concurrent use.
package nginx
