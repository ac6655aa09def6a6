foreach(test formats folder s3 azure)
  chronik_test(bucket/${test}_test USES chronik_bucket)
endforeach()
