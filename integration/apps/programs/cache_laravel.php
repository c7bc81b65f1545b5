<?php
// Laravel's part in TestFrameworksKeepWhatIsNoCache, which describes the variables and the output.
require_once 'Illuminate/Cache/autoload.php';
require_once 'Illuminate/Container/autoload.php';
require_once 'Illuminate/Redis/autoload.php';
require_once 'Illuminate/Session/autoload.php';
require_once 'Illuminate/Config/autoload.php';

use Illuminate\Cache\CacheManager;
use Illuminate\Config\Repository;
use Illuminate\Container\Container;
use Illuminate\Redis\RedisManager;
use Illuminate\Session\SessionManager;

// The connections, the store and the prefixes are those of a new application.
[$host, $port] = explode(':', getenv('APP_ADDR'));
$app = new Container();
$app['config'] = new Repository([
    'cache' => [
        'default' => 'redis',
        'prefix' => 'laravel_cache',
        'stores' => ['redis' => ['driver' => 'redis', 'connection' => 'cache', 'lock_connection' => 'default']],
    ],
    'session' => ['driver' => 'redis', 'connection' => null, 'lifetime' => 120, 'cookie' => 'laravel_session'],
]);
$app['redis'] = new RedisManager($app, 'phpredis', [
    'options' => ['prefix' => 'laravel_database_'],
    'default' => ['host' => $host, 'port' => $port, 'database' => 0],
    'cache' => ['host' => $host, 'port' => $port, 'database' => 1],
]);
$app['cache'] = $cache = new CacheManager($app);

function openSession(Container $app, ?string $id)
{
    $session = (new SessionManager($app))->driver();
    $session->setId($id);
    $session->start();
    return $session;
}

$session = openSession($app, null);
$session->put('user', 'ada');
$session->save();
$cache->lock('report', 3600)->get() or throw new Exception('the lock is taken');
$cache->tags('product')->put('price', 10, 3600);
$tagId = $cache->tags('product')->getTags()->tagId('product');

for ($i = 0; $i < getenv('APP_PAGES'); $i++) {
    $cache->put("page$i", random_bytes(getenv('APP_PAGE_BYTES')), 3600) or throw new Exception('a write has failed');
}

if (!$cache->has('page0')) {
    echo "page\n";
}
if ($cache->lock('report', 3600)->get()) {
    echo "lock\n";
}
$hasEntries = $app['redis']->connection('cache')->exists("laravel_cache:$tagId:standard_ref");
if (!$hasEntries || $cache->tags('product')->getTags()->tagId('product') !== $tagId) {
    echo "tag\n";
}
if (openSession($app, $session->getId())->get('user') !== 'ada') {
    echo "session\n";
}
