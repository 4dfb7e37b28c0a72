kind: placement
# Without a prefix, this federates the whole namespace, which cannot be undone.
# The home is the region in which the records are written.
home: dc1
