# The tests of share partitions.
add_subdirectory(share)
