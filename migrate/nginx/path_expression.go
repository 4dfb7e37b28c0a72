package nginx

// PathExpression converts an expression for decoded paths, as NGINX sees them, into one for the paths that routes see.
func PathExpression(source string) string { return scan(source, true).text }
