# Adds JOBS empty jobs from ten threads while ten processors of Sidekiq 6 do them, and prints the jobs a second.
require "sidekiq/cli" # This makes the process a server.
require "sidekiq/launcher"

JOBS = Integer(ENV.fetch("JOBS"))
CONCURRENCY = 10
QUEUE = "bench-#{Process.pid}"
DONE = Thread::Queue.new

class EmptyJob
  include Sidekiq::Worker
  sidekiq_options queue: QUEUE

  def perform(n) = DONE << n
end

Redis.silence_deprecations = true # Sidekiq 6.4 would print three warnings for each job.
Sidekiq.logger = Sidekiq::Logger.new($stderr, level: Logger::ERROR)
Sidekiq.options.update(queues: [QUEUE], concurrency: CONCURRENCY)
Sidekiq.redis = {size: 2 * CONCURRENCY + 5}
Sidekiq::Launcher.new(Sidekiq.options).run

now = -> { Process.clock_gettime(Process::CLOCK_MONOTONIC) }
began = now.call
Thread.abort_on_exception = true
CONCURRENCY.times do |first|
  Thread.new { first.step(JOBS - 1, CONCURRENCY) { |n| EmptyJob.perform_async(n) } }
end
JOBS.times { DONE.pop }
puts JOBS / (now.call - began)
$stdout.flush
exit!(0)
