# Sidekiq's part in the bad day. The package comment in ../badday/doc.go describes the actions and the variables.
require "sidekiq"
require "sidekiq/api"
require "sidekiq/job_retry"

Redis.silence_deprecations = true # Sidekiq 6.4 would print three warnings for each job.
Sidekiq.redis = {url: ENV.fetch("APP_URL"), ssl_params: {ca_file: ENV.fetch("APP_CA")}, size: 30}
$stdout.sync = true

class Job
  include Sidekiq::Worker

  def perform = puts("job done")
end

def add = Sidekiq::Client.push("class" => Job, "args" => [], "jid" => ENV.fetch("APP_JOB"))

def add_failed
  add
  job = Sidekiq::Queue.new.first
  job.delete
  Sidekiq::JobRetry.new.global(job.value, job.queue) { raise "a bad day" }
rescue Sidekiq::JobRetry::Handled
  # The job now waits for its retry.
end

return if Sidekiq.server?

case ARGV.first
when "add-waiting" then add
when "add-failed" then add_failed
when "add-dead"
  add_failed
  Sidekiq::RetrySet.new.kill_all
when "work" then exec("sidekiq", "--require", File.expand_path(__FILE__), "--concurrency", "25")
when "retry-all" then Sidekiq::RetrySet.new.retry_all
when "clear-queue" then Sidekiq::Queue.new.clear
when "clear-retries" then Sidekiq::RetrySet.new.clear
when "trim-dead"
  Sidekiq.options[:dead_max_jobs] = Integer(ENV.fetch("APP_KEEP"))
  Sidekiq::DeadSet.new.kill(Sidekiq.dump_json("class" => "Job", "args" => []))
else abort "unknown action"
end
